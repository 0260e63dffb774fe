package attach

import (
	"slices"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// segments returns a run of segments of a leader epoch with these boundaries.
func segments(epoch kafka.LeaderEpoch, bounds ...int64) (items []command.Item) {
	for i := 1; i < len(bounds); i++ {
		items = append(items, command.SegmentEntry{
			BaseOffset: bounds[i-1], EndOffset: bounds[i], LeaderEpoch: epoch, UploadID: kafka.UUID{byte(epoch), byte(i)},
		})
	}
	return items
}

func TestACheckpointIsJoinedWithWhatWasFoundBeyondIt(t *testing.T) {
	before := command.AttachedManifest{End: 30, Items: segments(1, 0, 10, 20, 30)}
	for name, c := range map[string]struct {
		items     []command.Item
		hidden    int64
		forgetEnd bool
		want      []command.Item
	}{
		"a merge":                    {items: segments(2, 0, 20), want: append(segments(2, 0, 20), before.Items[2])},
		"other boundaries":           {items: segments(2, 0, 10, 25), want: append(segments(2, 0, 10), before.Items[1:]...)},
		"no common boundary":         {items: segments(2, 0, 25), want: before.Items},
		"the same end":               {items: segments(2, 0, 30), want: segments(2, 0, 30)},
		"hidden beyond the end":      {items: segments(2, 0, 10), hidden: 25, want: before.Items[2:]},
		"an end that is not correct": {items: segments(2, 0, 10), forgetEnd: true, want: segments(2, 0, 10)},
	} {
		from := checkpoint.Partition{End: newest(c.items).EndOffset, Items: c.items}
		from.Undo.Hidden[0].End = c.hidden
		got := nextManifest(before, &from, nil, !c.forgetEnd)
		if !slices.Equal(got.Items, c.want) || got.Start != c.hidden || got.End != newest(c.want).EndOffset {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestLargeCheckpointsAreSplitIntoBoundedCommands(t *testing.T) {
	manifests := slices.Repeat([]command.AttachedManifest{{Items: segments(1, 0, 1, 2, 3)}}, 10_000)
	commands, count := split([]command.SourceCommits{{}}, []command.AttachedTopic{{}}, manifests), 0
	for _, cmd := range commands {
		count += len(cmd.Manifests)
		if len(command.Encode(cmd)) > maxCommandBytes {
			t.Errorf("a command has %d bytes", len(command.Encode(cmd)))
		}
	}
	if count != len(manifests) || len(commands[0].Commits) != 1 || len(commands[0].Topics) != 1 {
		t.Errorf("got %d manifests, or the first command lacks the commits or the topic", count)
	}
}
