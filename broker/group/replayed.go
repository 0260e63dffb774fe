package group

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/records"
)

// view gives access to the committed records of a journal. coordinator.Shard and coordinator.Replay implement it.
type view interface {
	Scan(prefix []byte, visit func(key []byte, entry coordinator.Entry) error) error
}

// Replayed returns the committed offsets and share group states of a journal that is replayed from a backup. It
// caps the offsets at ends, which is indexed by topic name.
func Replayed(replay *coordinator.Replay, ends map[string]Ends) (offsets []Committed, err error) {
	err = eachOffset(replay, records.Prefix(records.OffsetCommit),
		func(key records.Key, _ []byte, value *kmsg.OffsetCommitValue) error {
			ends[key.Topic].apply(key, value)
			offsets = append(offsets, committedOf(key, value))
			return nil
		})
	if err == nil {
		err = eachStoredShareState(replay, records.Prefix(records.ShareState),
			func(one Committed) { offsets = append(offsets, one) })
	}
	return offsets, err
}

// ReplayedCommits passes the record of each committed offset of a replayed journal to visit.
func ReplayedCommits(replay *coordinator.Replay, visit func(key, value []byte) error) error {
	return replay.Scan(records.Prefix(records.OffsetCommit), func(key []byte, entry coordinator.Entry) error {
		return visit(key, entry.Value)
	})
}
