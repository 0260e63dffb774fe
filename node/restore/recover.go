package restore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/node/lifecycle"
	"github.com/firnlog/firn/tiering/owner"
	plan "github.com/firnlog/firn/tiering/restore"
)

// RecoverOptions configure Recover.
type RecoverOptions struct {
	// Execute makes the node the only voter; without it nothing is changed.
	Execute bool
	// Lost are the nodes that are permanently lost with their disks. With Execute, they must include at least half of the
	// voters. Partitions that had replicas only on them are reassigned.
	Lost []kafka.BrokerID
	// Others are the metadata log positions (TERM:INDEX) of other surviving nodes. The recovery is rejected if any of them
	// is ahead of this node's.
	Others []string
	// Directories are the data or metadata directories of other stopped nodes, whose metadata logs are compared with this
	// node's. Running controllers are queried over the network instead.
	Directories []string
}

// RecoverReport describes a stopped node's state, and the effects of starting a new quorum from it.
type RecoverReport struct {
	Executed bool         `json:"executed"`
	Node     int32        `json:"node"`
	Cluster  string       `json:"cluster_id"`
	Position string       `json:"position"` // the end of this node's metadata log, as TERM:INDEX
	Voters   []VoterState `json:"voters"`
	// Refused is the reason why the quorum must not be recovered from this node, or "" if it may be.
	Refused string `json:"refused"`
	// Found are the partitions whose remote segments differ between the bucket and the metadata log.
	Found []FoundHistory `json:"found"`
	// Moved are the partitions that are reassigned because all their replicas were on lost nodes.
	Moved []MovedPartition `json:"moved"`
	// Behind are the partitions that have surviving replicas, none of which is known to have been in sync.
	Behind []BehindPartition `json:"behind"`
	// Unproven are the partitions with a surviving replica that was in sync according to the last known metadata. They may
	// still lack acknowledged records, if the lost nodes kept running after the survivors stopped.
	Unproven []BehindPartition `json:"unproven,omitempty"`
	// Logs are the metadata log positions of the other surviving nodes.
	Logs []MetadataLog `json:"logs"`
	// Longest is the id of the node with the longest known metadata log. This node wins a tie.
	Longest int32 `json:"longest"`
	// Warnings describe changes that the operator may not expect, and what the recovery cannot bring back.
	Warnings []string `json:"warnings,omitempty"`
	// CheckpointAt is the time of the checkpoint whose metadata replaces this node's; "" if none is newer.
	CheckpointAt string `json:"checkpoint_at,omitempty"`
	// Gaps are the partitions whose new records skip the offsets that lost records may have had.
	Gaps []OffsetGap `json:"gaps,omitempty"`
	// Groups lists the groups whose committed offsets are restored from the newest checkpoint, because all replicas of
	// their __consumer_offsets partition were lost.
	Groups []string `json:"groups,omitempty"`
	// Damaged are the checkpoints and segments that cannot be read, with the reason.
	Damaged []string `json:"damaged_objects,omitempty"`
}

// OffsetGap is a partition whose next record gets an offset of at least Ceiling.
type OffsetGap struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Ceiling   int64  `json:"ceiling"`
}

// BehindPartition is a partition that continues with the longest log among Brokers, and with its remote segments if it
// is tiered. It may lack acknowledged records.
type BehindPartition struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Brokers   []int32 `json:"brokers"`
	Tiered    bool    `json:"tiered"`
}

// VoterState describes a voter in the stopped node's metadata log.
type VoterState struct {
	Node    int32  `json:"node"`
	Address string `json:"address"` // "" if it is not known
	Alive   bool   `json:"alive"`
	Reason  string `json:"reason"` // why it does not count as alive
}

// MovedPartition is a partition that is reassigned to a broker that had no replica. It keeps only its remote segments,
// and is empty if it is not tiered.
type MovedPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Broker    int32  `json:"broker"`
	Tiered    bool   `json:"tiered"`
}

// FoundHistory is a partition whose remote end or remote segments differ between the bucket and the metadata log.
type FoundHistory struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Before    int64  `json:"end_offset_before"`
	End       int64  `json:"end_offset"`
}

// Recover makes a stopped node the only voter of a cluster that has permanently lost the majority of its voters. The
// node must have the longest metadata log of all survivors. If the bucket has a checkpoint that is newer than that log,
// the checkpoint replaces the node's metadata, except for broker registrations and replica placement. Nothing is
// changed unless options.Execute is set.
func Recover(ctx context.Context, cfg config.Config, deps node.Dependencies, options RecoverOptions) (
	report *RecoverReport, err error,
) {
	others := make([]metastore.Position, len(options.Others))
	for i, text := range options.Others {
		if others[i], err = metastore.ParsePosition(text); err != nil {
			return nil, err
		}
	}
	if slices.Contains(options.Lost, cfg.NodeID) {
		return nil, fmt.Errorf("node %d is this node: specify the nodes that are lost", cfg.NodeID)
	}
	files := node.BaseOptions(cfg, deps)
	files.Registerer = prometheus.NewRegistry() // these metrics are not served
	parts := lifecycle.New(files.Logger)
	defer func() { err = errors.Join(err, parts.Stop(context.WithoutCancel(ctx))) }()
	left, err := base.OpenRecovery(parts, files, files.Logger)
	if err != nil {
		return nil, err
	}
	report = &RecoverReport{
		Node: int32(cfg.NodeID), Cluster: left.Image().ClusterID.String(), Position: left.End().String(),
		Voters: []VoterState{}, Found: []FoundHistory{}, Moved: []MovedPartition{}, Behind: []BehindPartition{},
	}
	alive := report.judgeVoters(left, left.Voters(ctx), options)
	logs, err := otherLogs(ctx, left, files, options)
	if err != nil {
		return nil, err
	}
	rejection := errors.Join(alive, report.judgeLogs(left.End(), logs), judgeOthers(left.End(), others))
	if rejection != nil {
		report.Refused = rejection.Error()
		if options.Execute {
			return report, rejection
		}
		return report, nil
	}
	address, err := controllerAddress(cfg)
	if err != nil {
		return report, err
	}
	c := &recovery{
		files: &files, executes: options.Execute, left: left, survived: left.Image(), lost: options.Lost, report: report,
		now: files.Now(),
	}
	if err = c.readBucket(ctx, parts, cfg, deps); err == nil {
		err = c.take(knownLevel(files.Features))
	}
	if err == nil {
		left.Note, err = report.withInterrupted(left.Note)
	}
	if err != nil || !options.Execute {
		return report, err
	}
	if err := left.Commit(address); err != nil {
		return report, err
	}
	report.Executed = true
	return report, nil
}

// withInterrupted merges the saved report of an interrupted recovery into r, and returns the merged report as JSON. The
// interrupted recovery may have changed the metadata already, so this one would not find the same losses again.
func (r *RecoverReport) withInterrupted(note []byte) ([]byte, error) {
	if len(note) > 0 {
		var earlier RecoverReport
		if err := json.Unmarshal(note, &earlier); err != nil {
			return nil, fmt.Errorf("read the report of the interrupted recovery: %w", err)
		}
		r.Found, r.Moved = union(r.Found, earlier.Found), union(r.Moved, earlier.Moved)
		r.Behind, r.Gaps = union(r.Behind, earlier.Behind), union(r.Gaps, earlier.Gaps)
		r.Unproven = union(r.Unproven, earlier.Unproven)
		r.Groups, r.Warnings = union(r.Groups, earlier.Groups), union(r.Warnings, earlier.Warnings)
		r.Damaged, r.CheckpointAt = union(r.Damaged, earlier.Damaged), cmp.Or(r.CheckpointAt, earlier.CheckpointAt)
	}
	return json.Marshal(r)
}

func union[T any](all, more []T) []T {
	listed := map[string]bool{}
	for _, one := range all {
		listed[fmt.Sprint(one)] = true
	}
	return append(all, slices.DeleteFunc(more, func(one T) bool { return listed[fmt.Sprint(one)] })...)
}

func (r *RecoverReport) warn(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}

// judgeVoters adds the voters' states to the report. It returns an error if the cluster can regain its quorum without a
// recovery, or if a node that was declared lost responds.
func (r *RecoverReport) judgeVoters(
	left *metastore.Recovery, voters []metastore.VoterState, options RecoverOptions,
) error {
	alive, there := 0, 0
	var trouble error
	for _, voter := range voters {
		if isLost := slices.Contains(options.Lost, voter.ID); !isLost {
			there++
		} else if voter.Err == nil {
			trouble = fmt.Errorf("node %d is not lost: it is responding", voter.ID)
		}
		state := VoterState{Node: int32(voter.ID), Address: voter.Address, Alive: voter.Err == nil && !voter.Own}
		switch {
		case voter.Own:
			state.Reason = "it is this node, which is stopped"
			alive++ // this node counts, because it can be started
		case voter.Err != nil:
			state.Reason = voter.Err.Error()
		default:
			alive++
		}
		if trouble == nil && voter.Leader != kafka.NoBroker {
			trouble = fmt.Errorf("node %d reports that node %d is the controller: start this node, and it will rejoin", voter.ID,
				voter.Leader)
		}
		r.Voters = append(r.Voters, state)
	}
	switch {
	case left.Unfinished():
		return nil // an interrupted recovery has passed this check, and must be finished
	case len(voters) == 1 && voters[0].Own:
		return errors.New("this node is the only voter: start it, and the cluster will continue")
	case trouble != nil:
		return trouble
	case alive > len(voters)/2:
		return fmt.Errorf("%d of the %d voters are available, including this node: start it, and the quorum will form",
			alive, len(voters))
	case options.Execute && there > len(voters)/2:
		return fmt.Errorf("%d of the %d voters are not among the lost nodes: start them, and the quorum will form",
			there, len(voters))
	}
	return nil
}

func judgeOthers(own metastore.Position, others []metastore.Position) error {
	if len(others) == 0 {
		return nil
	}
	if furthest := slices.MaxFunc(others, metastore.Position.Compare); furthest.Compare(own) > 0 {
		return fmt.Errorf("another node's log ends at %s, and this node's at %s: recover that node", furthest, own)
	}
	return nil
}

// controllerAddress returns the address at which other nodes will reach this node as their controller.
func controllerAddress(cfg config.Config) (string, error) {
	listener, voters := cfg.Quorum.Listener, cfg.Quorum.Voters
	named := len(voters) == 0 || slices.ContainsFunc(voters, func(v config.Voter) bool { return v.ID == cfg.NodeID })
	if !cfg.Quorum.Roles.Controller || listener == nil || listener.Advertised == nil || !named {
		return "", fmt.Errorf("other nodes could not reach this node as their controller: give it "+
			"process.roles=broker,controller, a listener named in controller.listener.names, and %d@HOST:PORT in "+
			"controller.quorum.voters on it and on all other nodes", cfg.NodeID)
	}
	return listener.Advertised.String(), nil
}

// recovery holds the state of a quorum recovery in progress.
type recovery struct {
	target
	files    *base.Options
	executes bool
	left     *metastore.Recovery
	survived *image.Image // the surviving node's metadata before the recovery
	lost     []kafka.BrokerID
	found    *plan.Continued
	report   *RecoverReport
	now      time.Time
	logs     map[kafka.TopicID][]logState // the state of each partition's surviving replicas; set by loseBrokers
}

// readBucket reads the checkpoints, remote segments and backup that the lost nodes left in the bucket into c.found. A
// cluster without tiered storage does not depend on its store, so for it a failure is only a warning.
func (c *recovery) readBucket(
	ctx context.Context, parts *lifecycle.Parts, cfg config.Config, deps node.Dependencies,
) error {
	var missed, recorded command.BucketRecord
	bucket, err := node.OpenBucket(ctx, parts, cfg, deps)
	if err == nil {
		missed, err = owner.Inherit(ctx, bucket, c.left)
	}
	if err == nil {
		recorded, err = c.left.BucketRecord()
	}
	if err == nil {
		c.found, err = plan.Continue(ctx, bucket, c.left, c.left.End().Term, recorded.Checkpoints, c.lost)
	}
	if err == nil {
		err = c.addBackup(ctx, bucket, recorded.Checkpoints)
	}
	switch {
	case err == nil:
		return c.left.Inherit(missed)
	case cfg.Tier.Enabled:
		return err
	}
	inheritCheckpoints(ctx, parts, c.left, cfg, deps)
	c.found = plan.Unchanged(c.survived)
	c.report.warn("The checkpoints cannot be read, so the recovery keeps this node's metadata: %v.", err)
	return nil
}

// take applies each kind of metadata in kinds to the surviving node. known is the highest feature level that this
// release offers.
func (c *recovery) take(known int16) error {
	c.target = target{
		from: &c.found.Plan, level: c.found.Checkpoint.FeatureLevel, replaces: true,
		brokers: c.left.PlacementBrokers(c.lost), image: c.left.Image, propose: c.propose,
	}
	if c.level > max(known, c.survived.FeatureLevel(command.Feature)) {
		return fmt.Errorf("the cluster has reached feature level %d, but release %s offers only level %d: recover it "+
			"with a newer release", c.level, buildinfo.Release, known)
	}
	c.report.Warnings, c.report.Damaged = append(c.report.Warnings, c.found.Warnings...), c.found.Damaged
	if stored := c.left.StoredLevel; stored < feature.Lowest {
		c.report.warn("The recovery raises the feature level from %d to %d, which cannot be undone. Releases before 0.8 "+
			"cannot run the recovered cluster: start all its nodes with this release.", stored, max(c.level, feature.Lowest))
	}
	if c.found.Newer {
		c.report.CheckpointAt = timeText(c.found.Checkpoint.WrittenAt)
		if names := keepPaused(&c.found.Plan); len(names) > 0 {
			c.report.warn("These topics get unlimited retention, because %s: %s.", keptPausedText, strings.Join(names, ", "))
		}
	}
	for _, row := range kinds() {
		var err error
		switch {
		case !c.found.Newer && !row.always:
		case row.shared != nil:
			err = row.shared(&c.target)
		case row.recover != nil:
			err = row.recover(c)
		}
		if err != nil {
			return fmt.Errorf("recover the %s: %w", row.name, err)
		}
	}
	return c.skipUnknownSchemaIDs()
}

// propose applies a command to the recovered metadata. As a special case, StartErasure overwrites an existing erasure.
func (c *recovery) propose(cmd command.Command) error {
	if start, erases := cmd.(command.StartErasure); erases {
		return c.left.SetErasure(start.Erasure)
	}
	return c.left.Apply(cmd)
}
