package checkpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Salvage is like Read, but uses the newest checkpoint whose root is intact, even if shards are unreadable. It
// recovers as much of their contents as it can from older checkpoints and from the remote segments, and lists the
// consequences in LostShards. It does not salvage a checkpoint in a newer format.
func Salvage(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (*Checkpoint, error) {
	whole, failure := Read(ctx, bucket, cluster)
	archived := errors.Is(failure, objectstore.ErrArchived)
	if failure == nil && len(whole.Damaged) == 0 || failure != nil && !errors.Is(failure, ErrNone) && !archived {
		return whole, failure
	}
	s := &salvage{bucket: bucket, cluster: cluster}
	err := s.readRoots(ctx)
	if err == nil && len(s.roots) > 0 {
		err = s.readShards(ctx)
	}
	if errors.Is(err, ErrNewerFormat) || err == nil && len(s.lost) == 0 && (!archived || len(s.roots) == 0) {
		return whole, failure
	}
	if err == nil && s.hasLost(shardOfTopics) {
		err = s.rebuildTopics(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("read the damaged checkpoint of cluster %s: %w", cluster.Hex(), err)
	}
	return s.join()
}

// salvage holds the state for reading a damaged checkpoint.
type salvage struct {
	bucket  objectstore.Bucket
	cluster kafka.UUID
	roots   []*Root  // the intact roots, newest first
	skipped []string // as in Checkpoint.Damaged
	shards  []*shard
	lost    []shardID
	notes   []string     // as in Checkpoint.LostShards
	lineage []kafka.UUID // the clusters whose objects this one owns, oldest first and ending with itself
}

func (s *salvage) note(format string, args ...any) {
	s.notes = append(s.notes, fmt.Sprintf(format, args...))
}

func (s *salvage) hasLost(kind shardKind) bool {
	return slices.ContainsFunc(s.lost, func(id shardID) bool { return id.kind == kind })
}

// isLost reports whether err means that an object is unreadable. An intact object in a newer format is not lost,
// because a newer release can restore it.
func isLost(err error) bool { return isUnreadable(err) && !errors.Is(err, ErrNewerFormat) }

func (s *salvage) readRoots(ctx context.Context) error {
	objects, err := listRoots(ctx, s.bucket, s.cluster)
	for _, object := range slices.Backward(objects) {
		switch root, err := readRoot(ctx, s.bucket, s.cluster, object); {
		case err == nil:
			s.roots = append(s.roots, root)
		case !isLost(err):
			return err
		case len(s.roots) == 0:
			s.skipped = append(s.skipped, err.Error())
		}
	}
	return err
}

// readEach reads the given shards in parallel. For each index, either shards holds the shard or damage holds the reason
// why it is lost.
func (s *salvage) readEach(ctx context.Context, refs []shardRef) (shards []*shard, damage []error, err error) {
	shards, damage = make([]*shard, len(refs)), make([]error, len(refs))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(objectstore.MaxRequests)
	for i := range refs {
		group.Go(func() error {
			if shards[i], damage[i] = readShard(ctx, s.bucket, s.cluster, &refs[i]); isLost(damage[i]) {
				return nil
			}
			return damage[i]
		})
	}
	return shards, damage, group.Wait()
}

func (s *salvage) readShards(ctx context.Context) error {
	shards, damage, err := s.readEach(ctx, s.roots[0].shards)
	if err != nil {
		return err
	}
	for i, ref := range s.roots[0].shards {
		if damage[i] == nil {
			s.shards = append(s.shards, shards[i])
			continue
		}
		outcome, err := s.replace(ctx, ref.shardID)
		if err != nil {
			return err
		}
		s.lost = append(s.lost, ref.shardID)
		s.note("%v; it had %s, %s", damage[i], ref.describe(), outcome)
	}
	return nil
}

func (id shardID) describe() string {
	switch id.kind {
	case shardOfOffsets:
		return fmt.Sprintf("the committed offsets of the groups in %s-%d", kafka.GroupMetadataTopic, id.number)
	case shardOfAccess:
		return "ACLs (possibly some that deny access), credentials or quotas"
	case shardOfTopics:
		return "topics or partitions"
	}
	return id.kind.String()
}

// replace substitutes a shard from an older checkpoint for a lost shard, if that is safe for its kind. It returns a
// description of the outcome for the operator.
func (s *salvage) replace(ctx context.Context, id shardID) (string, error) {
	switch id.kind {
	case shardOfTopics: // older manifests may name objects that have been replaced
		return "which are rebuilt from their segments: create any topic again that this report lacks", nil
	case shardOfDeleted: // an older shard may list a deletion that has since been undone
		return "which are restored as live topics: delete them again", nil
	}
	for _, root := range s.roots[1:] {
		ref, found := root.refs()[id]
		if !found {
			break
		}
		switch older, err := readShard(ctx, s.bucket, s.cluster, &ref); {
		case err == nil:
			s.shards = append(s.shards, older)
			return "which are restored as of " + time.UnixMilli(root.WrittenAt).UTC().Format(time.RFC3339), nil
		case !isLost(err):
			return "", err
		}
	}
	return "which are not restored", nil
}

// keepRecords turns retention off for a topic whose settings may be wrong. It also applies the NAME=VALUE settings in
// further.
func (s *salvage) keepRecords(topic *Topic, reason string, further ...string) {
	configs := map[string]string{}
	maps.Copy(configs, topic.Configs)
	changes := append([]string{"retention.ms=-1", "retention.bytes=-1"}, further...)
	for _, change := range changes {
		name, value, _ := strings.Cut(change, "=")
		configs[name] = value
	}
	topic.Configs = configs
	s.note("topic %s %s, so it gets %s: check all its settings", topic.Name, reason, strings.Join(changes, ", "))
}

func (s *salvage) join() (*Checkpoint, error) {
	c := &Checkpoint{Root: *s.roots[0], Damaged: s.skipped}
	if err := c.join(s.shards); err != nil {
		return nil, &CorruptError{Key: c.Root.Key(), Err: err}
	}
	// If several topics share a name, the live one is the one that is not tiered, or else the one with the latest
	// watermark report.
	reportedAt := func(t Topic) int64 {
		if !t.Tiered() {
			return math.MaxInt64
		}
		return t.Partitions[0].Watermark.ReportedAt
	}
	slices.SortFunc(c.Topics, func(a, b Topic) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(reportedAt(b), reportedAt(a)), compareIDs(a.ID, b.ID))
	})
	for i := range slices.Backward(c.Topics) {
		topic := &c.Topics[i]
		if i > 0 && topic.Name == c.Topics[i-1].Name {
			topic.Name = "restored-" + topic.ID.Hex()
			s.note("a second topic named %s is restored as %s", c.Topics[i-1].Name, topic.Name)
		}
		if settings.IsTiered(topic.Configs) && slices.Contains(s.lost, shardOfDeletion(topic.ID)) {
			s.keepRecords(topic, "may have been deleted with its objects kept")
		}
	}
	slices.SortFunc(c.Topics, func(a, b Topic) int { return cmp.Compare(a.Name, b.Name) })
	c.LostShards, c.LostWatermarks = s.notes, s.hasLost(shardOfWatermarks)
	c.index()
	return c, nil
}

func compareIDs(a, b kafka.TopicID) int { return slices.Compare(a[:], b[:]) }
