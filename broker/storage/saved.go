package storage

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// savedLog is one log's state from the state database. It omits the contents of most producer checkpoints.
type savedLog struct {
	state      savedState
	segments   map[int64]segmentState // by base offset
	checks     map[int64]*checkState  // by base offset
	producers  []savedProducers       // producer checkpoints, in offset order
	epochs     epochs.History         // saved by the last clean shutdown; nil if it saved none
	cleaned    [copies]Cleaned
	oldCleaned int64
	rewrites   map[int64]rewriteNote // by base offset
	home       kafka.UUID            // id of the log's log directory; zero if not recorded
	moveTarget kafka.UUID            // id of the destination log directory; zero without a move
	note       *moveNote
	err        error // the first parse error
}

// savedProducers describes a producer checkpoint in the state database.
type savedProducers struct {
	offset int64
	epoch  kafka.LeaderEpoch
	broken bool
	value  []byte // the encoded checkpoint; nil if it must be read from the state database
}

// smallCheckpoint is the size up to which loadSavedLogs keeps a producer checkpoint in memory, to save a lookup later.
const smallCheckpoint = 1 << 10

// logKeySize is the size of the prefix that all keys of a log share.
const logKeySize = len(kafka.TopicID{}) + 4

// loadSavedLogs reads the saved state of all logs. With thousands of logs, one scan is much cheaper than lookups for
// each.
func loadSavedLogs(store Store) (map[[logKeySize]byte]*savedLog, error) {
	logs := map[[logKeySize]byte]*savedLog{}
	err := store.Scan(nil, func(key, value []byte) error {
		if len(key) <= logKeySize {
			return fmt.Errorf("a key of %d bytes in the state database does not belong to any log", len(key))
		}
		log := logs[[logKeySize]byte(key)]
		if log == nil {
			log = &savedLog{segments: map[int64]segmentState{}}
			logs[[logKeySize]byte(key)] = log
		}
		log.add(key, value)
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read the log checkpoints: %w", err)
	}
	return logs, nil
}

// add parses one of the log's entries in the state database.
func (s *savedLog) add(key, value []byte) {
	var err error
	switch key[logKeySize] {
	case checkpointKind:
		s.state, err = parseSavedState(value)
	case segmentKind:
		s.segments[offsetOfKey(key)], err = parseSegmentState(value)
	case checkKind:
		if s.checks == nil {
			s.checks = map[int64]*checkState{}
		}
		s.checks[offsetOfKey(key)] = parseCheckState(value)
	case epochsKind:
		s.epochs, err = parseSavedEpochs(value)
	case cleanedKind:
		s.cleaned, err = parseCleaned(value)
	case homeKind:
		s.home, err = parseHome(value)
	case targetKind:
		s.moveTarget, err = parseHome(value)
	case moveKind:
		s.note, err = parseMoveNote(value)
	case oldCleanedKind:
		s.oldCleaned, err = parseOldCleaned(value)
	case rewriteKind:
		if s.rewrites == nil {
			s.rewrites = map[int64]rewriteNote{}
		}
		s.rewrites[offsetOfKey(key)], err = parseRewriteNote(value)
	case producerKind:
		if n := len(s.producers); n > 0 {
			s.producers[n-1].value = nil // only the newest checkpoint is normally needed
		}
		found := producersOf(key, value)
		if len(value) <= smallCheckpoint {
			found.value = bytes.Clone(value)
		}
		s.producers = append(s.producers, found)
	}
	s.err = cmp.Or(s.err, err)
}

func producersOf(key, value []byte) savedProducers {
	epoch, err := producerCheckpointEpoch(value)
	return savedProducers{offset: offsetOfKey(key), epoch: epoch, broken: err != nil}
}
