package survey

import (
	"context"
	"encoding/json"

	"github.com/firnlog/firn/internal/kafka"
)

// Replays returns the names of the topics that replays have written to, by their sources. complete is false if a broker
// did not respond.
func (c Cluster) Replays(ctx context.Context) (targets map[kafka.TopicID][]string, complete bool) {
	look := c.Look()
	targets = map[kafka.TopicID][]string{}
	for _, group := range look.askGroups(ctx, groupsQuestion{Bare: true, Replays: true}) {
		for _, replay := range group.Replays {
			targets[replay.Source] = append(targets[replay.Source], replay.Target)
		}
	}
	return targets, len(look.silent) == 0
}

// Replay is a topic that a replay has filled from another.
type Replay struct {
	Source kafka.TopicID
	Target string
}

// replayOf returns what an offset's metadata says if it is the position of a replay (see docs/internals/format.md).
func replayOf(group, topic, metadata string) (Replay, bool) {
	var position struct {
		From    string `json:"from"`
		Records int64  `json:"records"`
	}
	if !kafka.IsImportPosition(group) || json.Unmarshal([]byte(metadata), &position) != nil {
		return Replay{}, false
	}
	source, err := kafka.ParseUUID(position.From)
	return Replay{source, topic}, err == nil && position.Records > 0
}
