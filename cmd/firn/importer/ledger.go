package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/limit"
)

const (
	// statePartBytes is the maximum amount of a Writer's state that is stored in one committed offset's metadata. It
	// leaves space for one list of offset ranges (see markList) within the default offset.metadata.max.bytes.
	statePartBytes = 2400
	// groupsPerFetch limits the groups in one OffsetFetch request, and thus its response to a few MB.
	groupsPerFetch = 200
	// parallelCommits is the number of groups whose offsets are written at once.
	parallelCommits = 16
)

// ledger is a consumer group that stores a position and the offset ranges of its records.
type ledger struct {
	group      string
	found      bool // the group has a position
	committed  position
	marks      marks
	incomplete bool // a part of the stored offset ranges or of a Writer's state is missing or invalid

	// What the open transaction commits.
	next      position
	nextMarks marks
	sent      []mark // by partition and without epochs
}

// stateGroup returns the name of the consumer group that stores the given additional part of a Writer's state. Each
// part has its own group, because a group holds only one offset per partition and the topic may have too few
// partitions.
func (l *ledger) stateGroup(part int) string { return fmt.Sprintf("%s-%d", l.group, part) }

// readStable reads a version 1 position. Its earlier producer must be fenced.
func (p *producer) readStable(group string) (*ledger, error) {
	ledgers, err := p.readLedgers(kadm.RequireStable(p.client.Ctx), []string{group}, singleVersion)
	if err != nil {
		return nil, err
	}
	return ledgers[0], nil
}

// readLedgers returns a ledger for each group. Their positions must have the given version.
func (p *producer) readLedgers(ctx context.Context, groups []string, version int) ([]*ledger, error) {
	ledgers := make([]*ledger, 0, len(groups))
	for some := range slices.Chunk(groups, groupsPerFetch) {
		fetched, err := p.fetchOffsets(ctx, some)
		if err != nil {
			return nil, err
		}
		for _, group := range some {
			l, offsets := &ledger{group: group}, fetched[group].Fetched[p.topic]
			if offset, found := offsets[0]; found && offset.At >= 0 {
				l.found = true
				l.marks, l.incomplete = parseMarks(offsets)
				if l.committed, err = parsePosition(offset.At, offset.Metadata, version); err == nil {
					err = p.readState(ctx, l)
				}
			}
			if err != nil {
				return nil, fmt.Errorf("read the position in group %s: %w", group, err)
			}
			ledgers = append(ledgers, l)
		}
	}
	return ledgers, nil
}

func (p *producer) fetchOffsets(ctx context.Context, groups []string) (fetched kadm.FetchOffsetsResponses, err error) {
	err = p.ask("read the position in group "+groups[0], func() (err error) {
		fetched, err = cli.RetryCoordinator(p.client, func() (kadm.FetchOffsetsResponses, error) {
			// A coordinator that may have been replaced rejects only requests for stable offsets, so ask for those first.
			fetched := p.client.Admin.FetchManyOffsets(kadm.RequireStable(ctx), groups...)
			for _, group := range groups {
				if errors.Is(fetched[group].Fetched.Error(), kerr.UnstableOffsetCommit) {
					fetched[group] = p.client.Admin.FetchManyOffsets(ctx, group)[group]
				}
				one, found := fetched[group]
				err := cmp.Or(cli.RequireInResponse(found), one.Err, one.Fetched.Error())
				if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
					return nil, err
				}
			}
			return fetched, nil
		})
		return err
	})
	return fetched, err
}

// readState appends the remaining parts of a Writer's state, which are stored in additional groups, to
// l.committed.State. It sets l.incomplete if a part is missing or is from another transaction.
func (p *producer) readState(ctx context.Context, l *ledger) error {
	for n := 1; n <= l.committed.MoreState; n++ {
		fetched, err := p.fetchOffsets(ctx, []string{l.stateGroup(n)})
		if err != nil {
			return err
		}
		offset, found := fetched[l.stateGroup(n)].Fetched.Lookup(p.topic, 0)
		l.committed.State += offset.Metadata
		l.incomplete = l.incomplete || !found || offset.At != l.committed.row
	}
	return nil
}

// groupOffsets is the offset commit of one group. Each partition n gets the offset, and metadata[n].
type groupOffsets struct {
	group    string
	offset   int64
	metadata []string
}

// eachGroup yields the offset commits for the next position and offset ranges. A state longer than statePartBytes is
// split across additional groups.
func (l *ledger) eachGroup(yield func(groupOffsets) bool) bool {
	at, state := l.next, l.next.State
	part := func(n int) string { return state[n*statePartBytes : min((n+1)*statePartBytes, len(state))] }
	at.State, at.MoreState = part(0), max(len(state)-1, 0)/statePartBytes
	for n := 1; n <= at.MoreState; n++ {
		if !yield(groupOffsets{l.stateGroup(n), at.row, []string{part(n)}}) {
			return false
		}
	}
	return yield(groupOffsets{l.group, at.row, at.metadata(l.nextMarks)})
}

// writePositions adds the next position of each ledger to the transaction. It uses the producer epoch under which the
// positions were read, so it fails if another run has taken over since.
func (p *producer) writePositions(as identity, ledgers []*ledger) error {
	if len(ledgers) == 0 {
		return nil
	}
	// A transaction takes one new group at a time, but the groups can then store their offsets in parallel.
	added := func(yield func(groupOffsets, error) bool) {
		for _, l := range ledgers {
			if !l.eachGroup(func(g groupOffsets) bool { return yield(g, p.addGroup(as, g.group)) }) {
				return
			}
		}
	}
	commit := func(ctx context.Context, g groupOffsets) (string, error) {
		return g.group, p.retry(ctx, func() error { return p.commitOffsets(ctx, as, g) })
	}
	return p.wait("write the position to group "+ledgers[0].group, func() error {
		for _, err := range limit.Ordered(p.client.Ctx, limit.Window[groupOffsets]{Items: parallelCommits}, added, commit) {
			if err != nil {
				return err
			}
			p.alive()
		}
		return nil
	})
}

func (p *producer) addGroup(as identity, group string) error {
	add := kmsg.AddOffsetsToTxnRequest{TransactionalID: as.name, ProducerID: as.id, ProducerEpoch: as.epoch, Group: group}
	return p.retry(p.client.Ctx, func() error {
		added, err := add.RequestWith(p.client.Ctx, p.client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(added.ErrorCode)
	})
}

func (p *producer) commitOffsets(ctx context.Context, as identity, g groupOffsets) error {
	commit := kmsg.NewTxnOffsetCommitRequest()
	commit.TransactionalID, commit.ProducerID, commit.ProducerEpoch, commit.Group = as.name, as.id, as.epoch, g.group
	commit.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: p.topic}}
	for n, metadata := range g.metadata {
		offset := kmsg.NewTxnOffsetCommitRequestTopicPartition()
		offset.Partition, offset.Offset, offset.Metadata = int32(n), g.offset, &metadata
		commit.Topics[0].Partitions = append(commit.Topics[0].Partitions, offset)
	}
	answer, err := commit.RequestWith(ctx, p.client)
	if err != nil {
		return err
	}
	if len(answer.Topics) != 1 || len(answer.Topics[0].Partitions) != len(commit.Topics[0].Partitions) {
		return cli.ErrIncompleteResponse
	}
	for _, partition := range answer.Topics[0].Partitions {
		err = cmp.Or(err, kerr.ErrorForCode(partition.ErrorCode))
	}
	return err
}
