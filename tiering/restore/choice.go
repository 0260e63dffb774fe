package restore

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sort"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/verdict"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/segment"
)

// maxBehind is how far the restored state may be behind later writes without the operator's consent.
const maxBehind = verdict.BackupTolerance

// Choice identifies the checkpoint and the restore point that a plan takes records and committed offsets from.
type Choice struct {
	Checkpoint string         // the key of the checkpoint's root
	Point      backup.PointID // zero if no restore point is used
}

// StateAt returns the time of the restored state in Unix milliseconds: that of the restore point or, if none is used,
// that of the checkpoint.
func (p *Plan) StateAt() int64 {
	if p.Backup != nil && p.Backup.Point != nil {
		return p.Backup.Point.At
	}
	return p.Checkpoint.WrittenAt
}

// Stale reports whether the restored state is more than a minute behind later writes that the bucket shows.
func (p *Plan) Stale() bool { return p.BehindMs > maxBehind.Milliseconds() }

// search finds the newest checkpoint and restore point that are whole together.
type search struct {
	Options
	notAfter  int64                  // Options.At in Unix milliseconds
	newest    *checkpoint.Checkpoint // the newest readable checkpoint
	newestKey string
	repeated  []kafka.UUID // finished erasures whose records a rebuilt manifest may have
	// The fields below are set by listPoints.
	points   *backup.Points
	latest   *backup.Point // the newest readable restore point, or nil
	restored *Backup       // from the record of an earlier restore that has converted a restore point, or nil
}

// choose plans the topics and the restore point for the best checkpoint. It goes back only as far as that removes some
// defects and adds none: an object that was lost long ago is in every checkpoint.
func (s *search) choose(ctx context.Context) (*planner, error) {
	first, err := s.start(ctx)
	if err != nil {
		return nil, err
	}
	best, err := s.plan(ctx, first)
	if err != nil || !best.plan.Checked || s.Keep != nil && s.Keep.Checkpoint == first.Root.Key() {
		return best, err
	}
	if defects := best.defects(); len(defects) == 0 {
		return best, nil
	}
	stateAt, count := best.plan.StateAt(), 0
	passed := []string{best.describePassed(&first.Root)}
	for older, err := range first.Earlier(ctx, s.Bucket, s.notAfter) {
		if err != nil {
			return nil, err
		}
		count++
		tooOld := count > maxEarlier && first.Root.WrittenAt-older.Root.WrittenAt > backup.SearchPeriod.Milliseconds()
		if tooOld || s.erasureAfter(older) != nil {
			break
		}
		other, err := s.planIfBetter(ctx, older, best)
		switch {
		case err != nil:
			return nil, err
		case other == nil:
		case stateAt-other.plan.StateAt() > maxBehind.Milliseconds() && other.givesUp(best):
			// Whether a hole is worse than the loss of everything after it is the operator's decision.
			if len(other.defects()) == 0 {
				best.plan.WholeAt = other.plan.Time()
				return best, nil
			}
		default:
			if best, other.plan.Passed = other, slices.Clone(passed); len(best.defects()) == 0 {
				return best, nil
			}
		}
		passed = append(passed, "the checkpoint of "+FormatTime(older.Root.WrittenAt)+" is not whole either")
	}
	return best, nil
}

// maxEarlier is the number of older checkpoints that a search examines whatever their age. A cluster keeps no more.
const maxEarlier = 13

// start returns the checkpoint at which the search begins.
func (s *search) start(ctx context.Context) (*checkpoint.Checkpoint, error) {
	if s.Keep != nil && s.Keep.Checkpoint != s.newest.Root.Key() {
		kept, err := checkpoint.ReadKey(ctx, s.Bucket, s.Cluster, s.Keep.Checkpoint)
		if err != nil && !errors.Is(err, checkpoint.ErrNone) {
			return nil, err
		}
		if err == nil && s.erasureAfter(kept) == nil {
			return kept, nil
		}
	}
	if s.newest.Root.WrittenAt <= s.notAfter {
		return s.newest, nil
	}
	for older, err := range s.newest.Earlier(ctx, s.Bucket, s.notAfter) {
		if err != nil {
			return nil, err
		}
		if e := s.erasureAfter(older); e != nil {
			return nil, erasedError("checkpoint", older.Root.WrittenAt, e)
		}
		return older, nil
	}
	return nil, fmt.Errorf("no readable checkpoint was written at or before %s: %s", FormatTime(s.notAfter), timesAdvice)
}

const timesAdvice = "`firn restore --dry-run` lists the times that --at accepts"

func erasedError(what string, at int64, e *image.Erasure) error {
	return fmt.Errorf("the %s of %s precedes erasure %s of topic %s, and a restore never brings erased records back: %s",
		what, FormatTime(at), e.ID.Hex(), e.Topic, timesAdvice)
}

// erasureAfter returns a finished erasure whose records the manifests of an older checkpoint may still contain, or nil.
// An unfinished erasure is no obstacle, because the restored cluster starts it over.
func (s *search) erasureAfter(older *checkpoint.Checkpoint) *image.Erasure {
	find := func(in *checkpoint.Checkpoint, id kafka.UUID) int {
		return slices.IndexFunc(in.Erasures, func(e *image.Erasure) bool { return e.ID == id })
	}
	for _, e := range s.newest.Erasures {
		i := find(older, e.ID)
		if e.Stage >= image.ErasureFinishing && (i < 0 || older.Erasures[i].Stage < image.ErasureCollecting) {
			return e
		}
	}
	for _, e := range older.Erasures { // only finished erasures are dropped from the metadata
		if e.Stage < image.ErasureCollecting && find(s.newest, e.ID) < 0 {
			return e
		}
	}
	return nil
}

// lastErasure returns the finished erasure that was requested last, or nil.
func (s *search) lastErasure() (last *image.Erasure) {
	for _, e := range s.newest.Erasures {
		if e.Stage >= image.ErasureFinishing && (last == nil || e.OrderedAt > last.OrderedAt) {
			last = e
		}
	}
	return last
}

// planIfBetter plans an older checkpoint, and returns nil unless it has only some of best's defects and gaps.
func (s *search) planIfBetter(ctx context.Context, older *checkpoint.Checkpoint, best *planner) (*planner, error) {
	if helps, err := best.mayLoseDefect(ctx, older); !helps || err != nil {
		return nil, err
	}
	other, err := s.plan(ctx, older)
	if err != nil {
		return nil, err
	}
	before, after := best.defects(), other.defects()
	for key := range after {
		if !before[key] {
			return nil, nil
		}
	}
	if len(after) == len(before) || other.plan.problems() > best.plan.problems() {
		return nil, nil
	}
	return other, nil
}

// problems counts what is wrong with a plan, other than the defects of its partitions.
func (p *Plan) problems() (count int) {
	if p.Backup != nil {
		count = len(p.Backup.Blocked) + len(p.Backup.Damaged)
	}
	for _, partition := range p.partitions() {
		if partition.Unchecked != "" || len(partition.Damaged) > len(partition.defects) {
			count++
		}
	}
	return count
}

// partitions iterates over the partitions of the live topics.
func (p *Plan) partitions() iter.Seq2[kafka.TopicIDPartition, *Partition] {
	return func(yield func(kafka.TopicIDPartition, *Partition) bool) {
		for i := range p.Topics {
			for j := range p.Topics[i].Partitions {
				if !yield(kafka.TopicIDPartition{ID: p.Topics[i].ID, Partition: int32(j)}, &p.Topics[i].Partitions[j]) {
					return
				}
			}
		}
	}
}

// defects returns the upload ids of the unreadable objects of the live topics.
func (p *planner) defects() map[kafka.UUID]bool {
	all := map[kafka.UUID]bool{}
	for _, partition := range p.plan.partitions() {
		for i := range partition.defects {
			all[partition.defects[i].key.UploadID] = true
		}
	}
	return all
}

// mayLoseDefect reports whether an older checkpoint does without any of the plan's unreadable objects. It costs far
// less than planning that checkpoint.
func (p *planner) mayLoseDefect(ctx context.Context, older *checkpoint.Checkpoint) (bool, error) {
	source := older.WithDeleted()
	manifests := p.manifestsOf(source)
	for tp, partition := range p.plan.partitions() {
		if len(partition.defects) == 0 {
			continue
		}
		var end int64
		var tree *manifest.Tree
		if then, found := source.Image().PartitionByID(tp); found && then.Tier != nil {
			var err error
			if tree, err = manifests.Get(ctx, tp); err != nil {
				return false, err
			}
			end = tree.End
		}
		for i := range partition.defects {
			d := &partition.defects[i]
			if d.placeholder {
				continue // an older checkpoint lists the damaged object instead, which may pass the check of its size
			}
			if d.key.BaseOffset >= end && d.key.Kind == segment.KindSegment && !d.missing {
				continue // a listing would find it again
			}
			if tree == nil {
				return true, nil
			}
			if sameItemAt(tree.Items(), partition.Items, d.key.BaseOffset) {
				continue
			}
			switch item, err := tree.Lookup(ctx, d.key); {
			case err == nil && item == nil:
				return true, nil
			case err != nil && !isUnreadable(err):
				return false, err
			}
		}
	}
	return false, nil
}

// sameItemAt reports whether two manifests have the same top-level item for an offset.
func sameItemAt(a, b []command.Item, offset int64) bool {
	i, j := itemAt(a, offset), itemAt(b, offset)
	return i < len(a) && j < len(b) && a[i] == b[j]
}

// itemAt returns the index of the first item that ends after offset, or len(items).
func itemAt(items []command.Item, offset int64) int {
	return sort.Search(len(items), func(i int) bool { return items[i].Summary().EndOffset > offset })
}

// givesUp reports whether p lacks records that are readable in newer, in its segments or its restore point.
func (p *planner) givesUp(newer *planner) bool {
	ours := maps.Collect(p.plan.partitions())
	for tp, theirs := range newer.plan.partitions() {
		readable, reached := theirs.End, ours[tp].End
		if n := len(theirs.Unreadable); n > 0 && theirs.Unreadable[n-1].End >= readable {
			readable = theirs.Unreadable[n-1].Start
		}
		if end := newer.plan.endWithBackup(tp, theirs.End); end > theirs.End {
			readable = end
		}
		if p.plan.endWithBackup(tp, reached) < readable {
			return true
		}
	}
	return false
}

// endWithBackup returns the offset up to which the restore point continues a partition whose segments end at end.
func (p *Plan) endWithBackup(tp kafka.TopicIDPartition, end int64) int64 {
	if b := p.Backup; b != nil && b.Point != nil {
		if e := b.Point.Entry(tp); e != nil && e.From <= end {
			return max(end, e.End)
		}
	}
	return end
}

func (p *planner) describePassed(root *checkpoint.Root) string {
	count, first := 0, ""
	for _, partition := range p.plan.partitions() {
		count += len(partition.defects)
		if first == "" && len(partition.defects) > 0 {
			first = partition.Damaged[0]
		}
	}
	return fmt.Sprintf("the checkpoint of %s needs %s; the first: %s", FormatTime(root.WrittenAt),
		human.Count(count, "unreadable object"), first)
}
