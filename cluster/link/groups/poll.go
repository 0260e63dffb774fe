package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/group"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// roundTimeout limits one poll of the source's groups. It allows for thousands of groups at a distant source that
	// needs one request per group.
	roundTimeout = 10 * time.Minute
	// idlePoll is the poll interval of a link that no longer reads offsets from its source. Polls continue, because a new
	// coordinator may still have to run storeCuts.
	idlePoll = time.Minute
	// maxStoring limits the groups that write to __consumer_offsets concurrently.
	maxStoring = 64
	// recheckAfter is the delay before a poll checks the copy's progress again. With a busy source, the first check always
	// finds the copy behind.
	recheckAfter = 500 * time.Millisecond
)

// survey is the immutable result of one poll of the source's groups.
type survey struct {
	groups map[string]sourceGroup // the groups that this broker coordinates
	err    error
}

type sourceGroup struct {
	share, listed, members bool
	absent                 bool      // true if the source has confirmed that the group has no offsets
	rewound                bool      // true if any of the group's offsets has source.Commit.Rewound set
	count                  int       // the number of the group's offsets in the link's topics
	sum                    int64     // the sum of the group's offsets in the link's topics
	movedAt                time.Time // when a poll last detected a commit by the group at the source; zero if none has
}

// poll periodically copies a link's group offsets, until the link is deleted or ctx ends.
func (f *Follower) poll(ctx context.Context, id identity, state *linkState) {
	for {
		img, wait := f.options.Metadata.Image(), max(idlePoll, f.options.Poll)
		l, found := img.Link(id.name)
		if !found || identityOf(l) != id {
			return
		}
		round, cancel := context.WithTimeout(ctx, roundTimeout)
		state.waits.current()
		cutsErr := f.storeCuts(round, l)
		passedErr := f.storePassed(round, l, nil, nil)
		err := cmp.Or(cutsErr, passedErr)
		seen := &survey{}
		if f.readsAny(img, l) {
			seen, wait = f.copyAll(round, l, nil), f.options.Poll
		}
		if pause := min(recheckAfter, wait/2); !state.backlog.Load().since.IsZero() && retry.Sleep(round, pause) == nil {
			passedErr = f.storePassed(round, l, nil, nil)
			err = cmp.Or(err, passedErr)
			wait -= pause
		}
		cancel()
		if !slices.ContainsFunc(img.LinkTopics(l.Name), image.TopicInfo.Linked) {
			seen.err = nil // no topic is linked any longer, so the source may have been shut down
		}
		// Warn only after two failures in a row, because a single failure is normal when a coordinator moves.
		if seen.err = cmp.Or(err, seen.err); state.seen.Swap(seen).err != nil && seen.err != nil && ctx.Err() == nil {
			f.warn(l, "failed to copy group offsets; retrying", "err", seen.err)
		}
		if retry.SleepUntil(ctx, wait, state.wake) != nil {
			return
		}
	}
}

// copyAll copies the source's offsets of all selected groups that this broker coordinates. final is the set of topics
// being promoted, if any. The result contains an error if an offset in such a topic is pending in a transaction.
func (f *Follower) copyAll(ctx context.Context, l *image.Link, final map[string]bool) *survey {
	state, start, img := f.stateOf(l), time.Now(), f.options.Metadata.Image()
	listed, err := f.options.Source(l).Groups(ctx)
	if err != nil && len(listed) == 0 {
		state.failingSince.CompareAndSwap(nil, &start)
		return &survey{err: fmt.Errorf("list the source's groups: %w", err)}
	}
	state.failingSince.Store(nil)
	// ListGroups omits the groups whose coordinator is down, so also request the groups that are known here.
	here, copied, scanErr := f.usage(l)
	seen := &survey{groups: map[string]sourceGroup{}, err: cmp.Or(err, scanErr)}
	for id, status := range here {
		seen.groups[id] = sourceGroup{share: status.Share}
	}
	for _, one := range listed {
		seen.groups[one.ID] = sourceGroup{share: one.Type == source.ShareGroup, listed: true, members: one.Active}
	}
	maps.DeleteFunc(seen.groups, func(id string, _ sourceGroup) bool { return !state.selects(id) })
	if _, exists := f.options.Metadata.Image().TopicInfo(kafka.GroupMetadataTopic); !exists && len(seen.groups) > 0 {
		if err := f.CreateOffsetsTopic(ctx); err != nil {
			return &survey{err: err}
		}
	}
	ids := slices.Sorted(maps.Keys(seen.groups))
	f.options.Coordinator().Runtime().AwaitLoaded(ctx, ids...)
	copies, byKind := map[string]group.Copy{}, map[bool][]string{}
	for _, id := range ids {
		if copies[id], err = f.options.Coordinator().StartCopy(id); err != nil {
			delete(seen.groups, id)
			continue
		}
		byKind[seen.groups[id].share] = append(byKind[seen.groups[id].share], id)
	}
	// Require stable offsets only for a promotion, because the offsets of a busy transactional group are pending most of
	// the time.
	readings := f.read(ctx, l, byKind[false], false, source.CommitQuery{Unstable: final == nil})
	maps.Copy(readings, f.read(ctx, l, byKind[true], true, source.CommitQuery{}))
	f.readFirstOffsets(ctx, l, seen, readings, final)
	seen.note(readings, state.seen.Load())
	for id := range state.waits.current() { // a waiting group may have moved here, so do not delete its offsets
		delete(copied, id)
	}
	f.addDeleted(ctx, l, readings, copied)
	if taken := seen.snapshot(readings, copies); len(taken.groups) > 0 {
		if taken.ends, err = f.readAllEnds(ctx, img, l); err == nil {
			err = f.storePassed(ctx, l, taken, final)
		}
		seen.err = cmp.Or(seen.err, err)
	}
	return seen
}

// MaxOffsets limits the number of offsets (groups times partitions) named in one OffsetFetch request, because a source
// that runs firn limits the memory per request.
const MaxOffsets = 20_000

// readFirstOffsets repeats the OffsetFetch for consumer groups that the source lists but that have no offsets, this
// time naming the partitions being promoted (final). Such a group's first commit may be pending in a transaction, which
// the source reports only for named partitions.
func (f *Follower) readFirstOffsets(ctx context.Context, l *image.Link, seen *survey, readings map[string]reading,
	final map[string]bool,
) {
	partitions, _ := f.partitionsOf(f.options.Metadata.Image(), l, slices.Sorted(maps.Keys(final)))
	if len(partitions) == 0 {
		return
	}
	ids := slices.DeleteFunc(slices.Sorted(maps.Keys(readings)), func(id string) bool {
		return !readings[id].absent || !seen.groups[id].listed || seen.groups[id].share
	})
	for chunk := range slices.Chunk(ids, max(MaxOffsets/len(partitions), 1)) {
		maps.Copy(readings, f.read(ctx, l, chunk, false, source.CommitQuery{Partitions: partitions}))
	}
}

// snapshot builds a snapshot from the successful readings. It records the first unexpected error in s.err, unless s.err
// is already set.
func (s *survey) snapshot(readings map[string]reading, copies map[string]group.Copy) *snapshot {
	taken := &snapshot{at: time.Now(), groups: map[string]polled{}}
	for _, id := range slices.Sorted(maps.Keys(readings)) {
		switch read := readings[id]; {
		case read.err == nil:
			taken.groups[id] = polled{copies[id], read.share, read.offsets}
		case errors.Is(read.err, source.ErrUnsupported),
			!s.groups[id].listed && errors.Is(read.err, kafka.GroupAuthorizationFailed): // the link cannot see the group
		case s.err == nil:
			s.err = fmt.Errorf("group %q: %w", id, read.err)
		}
	}
	return taken
}

// note updates s.groups from readings, and sets movedAt for each group that has committed since the previous poll. This
// detects active consumers that commit without joining their group.
func (s *survey) note(readings map[string]reading, before *survey) {
	for id, read := range readings {
		one, last := s.groups[id], before.groups[id]
		one.absent, one.count, one.movedAt = read.absent, len(read.offsets), last.movedAt
		one.rewound, one.sum = source.AnyRewound(read.commits), read.sum
		if one.count > 0 && (last.absent || one.count == last.count && one.sum != last.sum) {
			one.movedAt = time.Now()
		}
		s.groups[id] = one
	}
}

// storeCuts rewrites the stored offsets of this broker's groups in the link's promoted topics, capping them where the
// copy ended. They then no longer depend on the link's metadata.
func (f *Follower) storeCuts(ctx context.Context, l *image.Link) error {
	topics := f.options.Metadata.Image().LinkTopics(l.Name)
	if !slices.ContainsFunc(topics, func(topic image.TopicInfo) bool { return topic.Link.PromotedAt > 0 }) {
		return nil
	}
	here, _, err := f.usage(l)
	storeErr := eachGroup(here, func(id string, _ link.Group) error {
		copying, err := f.options.Coordinator().StartCopy(id)
		if err != nil {
			return err
		}
		return copying.StoreCuts(ctx)
	})
	return cmp.Or(err, storeErr)
}

// eachGroup calls do for each group, up to maxStoring at a time, and returns the first error.
func eachGroup[V any](groups map[string]V, do func(id string, value V) error) error {
	var running errgroup.Group
	running.SetLimit(maxStoring)
	for _, id := range slices.Sorted(maps.Keys(groups)) {
		running.Go(func() error {
			if err := do(id, groups[id]); err != nil {
				return fmt.Errorf("group %q: %w", id, err)
			}
			return nil
		})
	}
	return running.Wait()
}
