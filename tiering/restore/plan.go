package restore

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/verdict"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// Options specify what to restore.
type Options struct {
	Bucket  objectstore.Bucket
	Cluster kafka.UUID // zero selects the only cluster in the bucket that has not been taken over
	Topics  []string   // topic names; empty restores the whole cluster
	// RewindGroups moves committed offsets back to what they were at RewindTo or, if that is zero, at the plan's
	// CompleteUntil.
	RewindGroups bool
	RewindTo     time.Time
	// Salvage uses the newest checkpoint even if some of its shards are lost, instead of an older, complete one.
	Salvage bool
	// Backup, if not nil, extends the plan to the newest restore point, and creates the Replay that rebuilds the committed
	// offsets. If it is nil, only remote segments are restored.
	Backup NewReplay
	// Check, if not nil, checks every object that the plan needs, and lets it go back to an older checkpoint that is
	// whole. Otherwise only the newest segment of each partition is read.
	Check *Checker
	At    time.Time // checkpoints and restore points written later are ignored; zero sets no limit
	// Keep, if not nil, is an earlier choice to plan again. What has been deleted since is chosen anew.
	Keep *Choice

	successors []kafka.UUID // prevents endless recursion; see planner.successors
}

// Plan describes the result of a restore.
type Plan struct {
	Cluster        kafka.UUID // the cluster to restore from
	Checkpoint     checkpoint.Root
	NewestKey      string         // the key of the newest checkpoint, even if it is unreadable
	Damaged        []string       // newer checkpoints that cannot be read
	LostShards     []string       // describes the checkpoint's unreadable shards; see Options.Salvage
	Topics         []Topic        // in the order of Options.Topics, or else sorted by name
	Deleted        []DeletedTopic // empty unless the whole cluster is restored
	Erasures       []*image.Erasure
	Inheritance    command.Inherit // see InheritedBy
	Groups         []checkpoint.Group
	Access         checkpoint.Access
	Attachments    []checkpoint.Attachment // empty unless the whole cluster is restored
	Links          []*image.Link           // empty unless the whole cluster is restored
	TopicLinks     map[kafka.TopicID]*image.TopicLink
	Clamps         []Clamp
	Backup         *Backup // nil if there is none, or it is not used
	NextProducerID int64   // the lowest id that a new producer may get

	// Choice identifies the chosen checkpoint and restore point. Checkpoint has the id, index and time of that checkpoint,
	// and everything else from the newest readable one.
	Choice  Choice
	Checked bool     // true if the manifests were compared with the bucket's objects
	Passed  []string // describes the newer, readable checkpoints that were passed over because they lack objects
	Lacks   []string // the topics that the chosen checkpoint lacks; they get only the segments that a listing finds
	// BehindMs is how far the restored state is behind later writes that the bucket shows, or 0 if it shows none.
	BehindMs int64
	// WholeAt is the Options.At that selects an older, whole state, or 0. That state was not chosen because it would give
	// up more than a minute of readable records.
	WholeAt int64

	// CompleteUntil is the time, in Unix milliseconds, before which no partition with remote storage has lost a record:
	// the earliest of their Partition.CompleteUntil values. It is 0 if there is no such time or no such partition.
	CompleteUntil int64
	Rewinds       []Clamp // committed offsets that RewindGroups moves back
	// RewoundAt is the time of the checkpoint from which Rewinds were taken, or 0 if groups go back to the log start
	// offset.
	RewoundAt int64

	newest      *checkpoint.Checkpoint // the newest readable checkpoint
	wantsBackup bool                   // true unless the restore skips the continuous backup
	selected    bool                   // true if only the topics in Options.Topics are restored
	// unreadableSuccessor is true if a cluster from an earlier restore, which this one replaces, may have assigned offsets
	// that no readable checkpoint shows.
	unreadableSuccessor bool
	salvaged            *checkpoint.Checkpoint // the checkpoint, if it has lost shards; otherwise nil
	// The rewinds that a restore of the predecessor cluster would make; set only if RepeatsRestore is true.
	earlierRewinds []Clamp
	earlierVerdict verdict.Verdict // see repeatVerdict
}

// Topic is a topic as it would be restored.
type Topic struct {
	ID         kafka.TopicID
	Name       string
	Configs    map[string]string
	Origins    []kafka.UUID // clusters that wrote its objects; empty only if it is not tiered
	Tiered     bool         // if false, the topic is not in the bucket and is restored empty
	Partitions []Partition
	// ReplicationFactor is the intended number of replicas, or 0 if the checkpoint does not record it.
	ReplicationFactor int16
	// TieredAgain is true if tiered storage was being disabled, and Configs enables it again.
	TieredAgain bool
}

// Partition is a partition as it would be restored.
type Partition struct {
	// The highest epoch that the lost cluster is known to have used; a restore adds epochs.Margin.
	LeaderEpoch   kafka.LeaderEpoch
	Tiered        bool  // true if the partition has a tier state to restore
	Start         int64 // log start offset
	CheckpointEnd int64 // remote end in the checkpoint
	End           int64 // remote end: the log continues from here
	Version       int64
	Items         []command.Item // the manifest
	Removed       []command.Item // the former manifest, if all records were removed after the checkpoint
	Segments      int64          // number of live segments
	Bytes         int64
	Found         int            // number of segments uploaded after the checkpoint
	Epochs        epochs.History // leader epochs from the log start offset on
	Producers     []byte         // producer state at End in Kafka's .snapshot format, or nil
	Damaged       []string       // objects that cannot be read
	Lost          []segment.Lost // offsets that were corrupt before their upload
	Unreadable    []Range        // offsets of missing, corrupt or archived objects that the manifest lists; sorted
	Unchecked     string         // why the check of its objects failed, or ""
	// Incomplete is true if there are unreadable records between Start and End, or if all or part of the manifest is lost.
	Incomplete bool
	// CompleteUntil is the time, in ms since 1970, before which no record is lost. It is 0 if there is no such time.
	CompleteUntil int64
	Undo          image.Undo // hidden records; deadlines are stored as time remaining
	// LocalUndo is like Undo, but includes the hidden ranges beyond End, for a cluster that keeps its local logs.
	LocalUndo image.Undo
	// EndEpoch is the leader epoch of the last record before End, or kafka.NoLeaderEpoch if that is unknown.
	EndEpoch  kafka.LeaderEpoch
	Watermark checkpoint.Watermark
	// PendingCeiling is the lowest offset for new records, as set after an earlier loss. Ceiling is the same limit as set
	// by this restore. 0 means no limit.
	PendingCeiling, Ceiling int64
	// Seen is the highest offset known from a group's commit, the restore point, a segment that is not restored, or an
	// earlier restore that this one replaces.
	Seen int64
	// Replaced lists offsets lost by other clusters: by earlier restores that this one replaces, or by the predecessor if
	// a restore is repeated. ReplacedMargin is the largest watermark margin of those earlier restores.
	Replaced       []Range
	ReplacedMargin int64
	// CompactedEnd is the highest segment.Tail.CompactedEnd of the segments whose tails the planner has read.
	CompactedEnd int64
	// compactionUnknown is true if an object that may have a higher CompactedEnd is unreadable.
	compactionUnknown bool
	forgetsProducers  bool // see Plan.AddToCluster

	skipped  Range // offsets below Start that a rebuilt manifest lacks, and that are not known to be deleted
	defects  []defect
	archived error                 // from reading an archived object while planning, or nil
	ancestor *checkpoint.Partition // state in an earlier cluster's checkpoint, or nil; see LastReport
	// safeCeiling is the ceiling chosen by SetCeilings. It lies a safety margin above highestKnown, the highest offset
	// known to have been used.
	safeCeiling, highestKnown int64
	point                     atPoint
}

// NextCeiling returns the lowest safe offset for new records after a loss. seen is the highest offset known from other
// sources, such as a group's commit.
func (p *Partition) NextCeiling(seen int64) int64 {
	return p.Watermark.Ceiling(max(p.End, p.PendingCeiling), seen)
}

// VisibleStart returns the log start offset that clients see.
func (p *Partition) VisibleStart() int64 { return p.Undo.VisibleStart(p.Start) }

// Clamp is a committed offset that the restore moves back.
type Clamp struct {
	Group     string
	Topic     string
	Partition int32
	Committed int64
	Restored  int64
}

// cacheBytes is the cache size for manifest objects. Planning reads few of them.
const cacheBytes = 16 << 20

// MakePlan reads the bucket and plans a restore. It only reads, and the cluster may be running.
func MakePlan(ctx context.Context, options Options) (_ *Plan, err error) {
	if options.Cluster.IsZero() {
		if options.Cluster, err = chooseCluster(ctx, options.Bucket); err != nil {
			return nil, err
		}
	}
	if breakage.RestoreTakesNewest {
		options.Check = nil
	}
	key, err := checkpoint.NewestKey(ctx, options.Bucket, options.Cluster)
	for attempt := 1; err == nil; attempt++ {
		s := &search{Options: options, notAfter: math.MaxInt64, newestKey: key}
		if !options.At.IsZero() {
			s.notAfter = options.At.UnixMilli()
		}
		plan, failure := s.makePlan(ctx)
		if failure != nil || !plan.foundDefects() || attempt == maxChecks {
			return plan, failure
		}
		if key, err = checkpoint.NewestKey(ctx, options.Bucket, options.Cluster); key == s.newestKey {
			return plan, nil
		}
	}
	return nil, err
}

// PlanOrSalvage is MakePlan, but falls back to a damaged checkpoint if no other is readable, to report what
// Options.Salvage would restore.
func PlanOrSalvage(ctx context.Context, options Options) (*Plan, error) {
	planned, err := MakePlan(ctx, options)
	if !options.Salvage && (errors.Is(err, checkpoint.ErrNone) || errors.Is(err, objectstore.ErrArchived)) {
		options.Salvage = true
		return MakePlan(ctx, options)
	}
	return planned, err
}

// foundDefects reports whether the check found unreadable objects in the chosen checkpoint or in a newer one.
func (p *Plan) foundDefects() bool {
	found := len(p.Passed) > 0
	for topic := range p.allTopics() {
		for i := range topic.Partitions {
			found = found || len(topic.Partitions[i].defects) > 0
		}
	}
	return p.Checked && found
}

func (s *search) makePlan(ctx context.Context) (_ *Plan, err error) {
	if s.Salvage {
		err = s.salvage(ctx)
	} else {
		s.newest, err = checkpoint.Read(ctx, s.Bucket, s.Cluster)
	}
	if err != nil {
		return nil, err
	}
	p, err := s.choose(ctx)
	if err != nil {
		return nil, err
	}
	if root := &s.newest.Root; len(p.plan.Passed) == 0 && s.At.IsZero() && p.plan.Choice.Checkpoint != root.Key() {
		p.plan.Passed = []string{"the checkpoint of " + FormatTime(root.WrittenAt) + " is newer than the restore's choice"}
	}
	if err := p.complete(ctx, p.read, s); err != nil {
		return nil, err
	}
	p.plan.repeatErasures(s.repeated)
	return p.plan, nil
}

// plan plans the topics with the records and committed offsets of a checkpoint, chooses the restore point, and checks
// the objects.
func (s *search) plan(ctx context.Context, chosen *checkpoint.Checkpoint) (*planner, error) {
	read := new(*s.newest) // a copy, because addBackup replaces its groups
	var lacks []string
	if chosen != s.newest {
		read, lacks = s.newest.WithRecordsOf(chosen)
		read.Groups = withConfigs(read.Groups, s.newest.Groups)
	}
	topics, err := selectTopics(read, s.Topics)
	if missing, ok := errors.AsType[*missingTopicError](err); ok {
		missing.predecessor = findInPredecessor(ctx, s.Bucket, s.Cluster, missing.topic)
	}
	if err != nil {
		return nil, err
	}
	plan := &Plan{
		Cluster: s.Cluster, Checkpoint: read.Root, NewestKey: s.newestKey, Damaged: read.Damaged,
		NextProducerID: read.Root.NextProducerID, Access: read.Access, Erasures: erasuresOf(read, topics),
		Choice: Choice{Checkpoint: chosen.Root.Key()}, Checked: s.Check != nil, selected: len(s.Topics) > 0,
		newest: s.newest,
	}
	root := &plan.Checkpoint
	root.Index, root.ID, root.WrittenAt = chosen.Root.Index, chosen.Root.ID, chosen.Root.WrittenAt
	plan.Lacks = slices.DeleteFunc(lacks, func(name string) bool {
		return plan.selected && !slices.Contains(s.Topics, name)
	})
	if len(read.LostShards) > 0 {
		plan.LostShards, plan.salvaged = read.LostShards, read
	}
	p := &planner{bucket: s.Bucket, cluster: s.Cluster, successors: s.successors, read: read, plan: plan}
	p.manifests = p.manifestsOf(read)
	if err := p.addTopics(ctx, topics); err != nil {
		return nil, err
	}
	live := make([]*Topic, len(plan.Topics))
	for i := range plan.Topics {
		live[i] = &plan.Topics[i]
		live[i].cancelDisabling()
	}
	if s.Backup != nil && read.Root.FeatureLevel >= feature.Backup {
		if plan.Backup, err = s.choosePoint(ctx, p); err != nil {
			return nil, err
		}
		if plan.Backup != nil && plan.Backup.Point != nil {
			plan.Choice.Point = plan.Backup.Point.ID
		}
	}
	if plan.Checked {
		err = s.Check.checkTopics(ctx, p, live)
	}
	return p, err
}

func (p *planner) manifestsOf(source manifest.Source) *manifest.Manifests {
	return manifest.New(manifest.Options{Source: source, Bucket: p.bucket, ClusterID: p.cluster, CacheBytes: cacheBytes})
}

// complete adds the rest of the plan once the topics are planned: deleted topics, the backup, groups and safety
// margins.
func (p *planner) complete(ctx context.Context, read *checkpoint.Checkpoint, s *search) error {
	options := s.Options
	p.plan.Inheritance, p.plan.wantsBackup = read.Inheritance, options.Backup != nil
	if len(options.Topics) == 0 {
		p.plan.Erasures = read.Erasures
		p.plan.Attachments = read.Attachments
		p.plan.Links, p.plan.TopicLinks = read.Links.Links, read.Links.ByTopic()
		if err := p.addDeleted(ctx, read); err != nil {
			return err
		}
		if all := slices.Collect(p.plan.allTopics()); p.plan.Checked {
			if err := options.Check.checkTopics(ctx, p, all[len(p.plan.Topics):]); err != nil {
				return err
			}
		}
	}
	if err := p.addBackup(ctx, read, options.Backup); err != nil {
		return err
	}
	s.noteLaterWrites(p, read.Groups)
	if err := p.repeatLosses(ctx, options.Backup != nil); err != nil {
		return err
	}
	p.plan.noteCommitted(read)
	p.addGroups(read.Groups, time.Now().UnixMilli())
	if err := p.findCompleteUntil(); err != nil {
		return err
	}
	if options.RewindGroups {
		if err := p.rewindGroups(ctx, options.RewindTo); err != nil {
			return err
		}
	}
	p.finish()
	return nil
}
