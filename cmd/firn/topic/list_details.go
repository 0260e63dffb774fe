package topic

import (
	"cmp"
	"fmt"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

// topicDetails is what `topic list --details` adds to a topic. See view.TopicSize.
type topicDetails struct {
	Tiering     string `json:"tiering"`
	LocalBytes  int64  `json:"local_bytes"`
	RemoteBytes int64  `json:"remote_bytes"`
	Oldest      int64  `json:"oldest"`
	Newest      int64  `json:"newest"`
}

// addDetails gets the details of all topics with one request. If some are unknown, it returns a partial failure.
func (l *topicList) addDetails(client *cli.Session, server *cli.HTTPFlag) error {
	var sizes view.TopicSizes
	err := server.Find(client)
	if err == nil {
		err = server.Get(client.Ctx, view.PathSizes, &sizes)
	}
	if err != nil {
		return cli.Partial(fmt.Errorf("get the details from firn's HTTP listener: %w", err))
	}
	byName := make(map[string]*topicDetails, len(sizes.Topics))
	for _, size := range sizes.Topics {
		byName[size.Name] = &topicDetails{
			Tiering: size.Tiering, LocalBytes: size.LocalBytes, RemoteBytes: size.RemoteBytes,
			Oldest: size.Oldest, Newest: size.Newest,
		}
	}
	l.detailed = true
	unknown, first := 0, ""
	for i := range l.Topics {
		topic := &l.Topics[i]
		if topic.Details = byName[topic.Topic]; topic.Error == "" && (topic.Details == nil || topic.Details.LocalBytes < 0) {
			unknown, first = unknown+1, cmp.Or(first, topic.Topic)
		}
	}
	if unknown > 0 {
		return cli.Partial(fmt.Errorf("the size and time span are unknown for %s, such as %s: see `firn cluster health`",
			human.Count(unknown, "topic"), first))
	}
	return nil
}

// cells returns the columns TIERING, LOCAL, REMOTE, OLDEST and NEWEST.
func (d *topicDetails) cells() []string {
	if d == nil {
		return []string{"-", "-", "-", "-", "-"}
	}
	local := "-"
	if d.LocalBytes >= 0 {
		local = human.Bytes(d.LocalBytes)
	}
	return []string{
		cli.OrDash(d.Tiering), local, human.Bytes(d.RemoteBytes), cli.TimeText(d.Oldest), cli.TimeText(d.Newest),
	}
}
