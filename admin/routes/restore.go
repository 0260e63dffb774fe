package routes

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/verdict"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	planning "github.com/firnlog/firn/tiering/restore"
)

// keptFor is how long a restore plan is cached, so that paging through a preview does not list each partition's objects
// again.
const keptFor = time.Minute

// maxListed limits the length of view.RestorePoint.Inexact and view.RestorePreview.Defects, which could otherwise list
// every partition or object.
const maxListed = 100

// RestoreOptions configure a Restore.
type RestoreOptions struct {
	Cluster survey.Cluster
	Risks   *survey.Risks
	Bucket  objectstore.Bucket
	Replay  planning.NewReplay
	// Store is the URL of the bucket, without credentials, for the suggested restore command. If it is empty, the command
	// omits --store.
	Store   string
	DataDir string
	// Directory is true if the bucket is a directory in the node's file system.
	Directory bool
}

// Restore serves view.PathRestore.
//
// The route is a preview of `firn restore`: which data a restore would recover, and which would be lost. It computes
// the same plan as the command, and writes nothing.
type Restore struct {
	options RestoreOptions

	reading *limit.Gate // serializes bucket reads, and guards the field below
	last    *reading    // the cached plan; nil once it has expired
}

// reading is a restore plan for the preview, either read from the bucket or estimated. A plan from the bucket is cached
// by metadata index, restore point and topics.
type reading struct {
	readAt      int64 // when the bucket was read; −1 in an estimate
	index       uint64
	pointAt     int64 // time of the newest restore point, which can change while index does not
	topics      []string
	checkpoints []checkpoint.Listed
	plan        *planning.Plan // nil if a restore is impossible; the field impossible then holds the reason
	ahead       []planning.ChangelogAhead
	facts       verdict.Facts // what the bucket shows; empty in an estimate
	impossible  string
	estimated   bool // the plan was estimated from the metadata, not read from the bucket
}

// NewRestore returns a Restore with the given options.
func NewRestore(options RestoreOptions) *Restore {
	return &Restore{options: options, reading: limit.NewGate(1)}
}

// Routes returns the restore preview route.
func (a *Restore) Routes() []call.Route {
	return []call.Route{{
		Pattern: "GET " + view.PathRestore, Handler: call.JSON(a.preview),
		Needs: "Describe on the cluster",
		Description: "Returns a [RestorePreview], and changes nothing. `topic` (repeatable) selects topics, and " +
			"`group_page` a page of groups. It costs a read and a listing of all objects for each tiered partition. The plan " +
			"is cached for a minute, unless the metadata or the restore point changes or `fresh=true`. With `quick=true`, it " +
			"returns an estimate instead if the cluster has more than 200 tiered partitions or 50,000 remote segments, or if " +
			"the committed offsets in the backup take more than 150 objects or 32 MiB to read.",
	}}
}

func (a *Restore) preview(r *http.Request, c *call.Caller) (shown view.RestorePreview, err error) {
	if err := c.Need(access.Describe, acl.Cluster()); err != nil {
		return shown, err
	}
	named := slices.Compact(slices.Sorted(slices.Values(r.URL.Query()["topic"])))
	for _, name := range named {
		if err := c.Need(access.Describe, acl.Topic(name)); err != nil {
			return shown, err
		}
	}
	source := a.read
	if r.URL.Query().Get("quick") == "true" {
		source = a.readOrEstimate
	}
	if r.URL.Query().Get("fresh") == "true" {
		a.forget(r.Context(), func(*reading) bool { return true })
	}
	risk := a.options.Risks.Gather(r.Context(), kafka.TopicID{})
	read, err := source(r.Context(), a.options.Cluster.Image(), named, risk)
	if err != nil {
		return shown, err
	}
	look := a.options.Cluster.Look()
	risk.Facts.MergeProblems(&read.facts)
	shown = view.RestorePreview{
		Checkpoints: checkpointsOf(read), Impossible: read.impossible, Directory: a.options.Directory,
		ReadAt: read.readAt, Estimated: read.estimated,
		ChangelogsAhead: changelogsFor(read.ahead, c.SeesGroup, c.SeesTopic),
		Point:           pointOf(read, risk, c.SeesTopic), Risk: risk.View(c.SeesTopic), VerifiedAt: risk.VerifiedAt,
	}
	plan := &planning.Plan{}
	if read.plan != nil {
		plan, shown.Command = read.plan, a.command(look.Image, named)
	}
	if plan.Backup != nil {
		shown.Damaged = len(plan.Backup.Damaged)
	}
	counts := func(topic string) bool {
		return (len(named) == 0 || slices.Contains(named, topic)) && c.SeesTopic(topic)
	}
	var groups []view.RestoreGroup
	if !read.estimated {
		groups = compareGroups(plan, look.Offsets(r.Context()),
			func(group, topic string) bool { return counts(topic) && c.SeesGroup(group) })
	}
	if shown.Groups, shown.GroupPage, err = call.Cut(r, "group_page", groups); err != nil {
		return shown, err
	}
	rows := compareTopics(plan, look.Image, look.AllLogs(r.Context(), survey.Bounds), counts)
	for _, one := range rows {
		if one.Fate == "restored" {
			one.judge(risk, read.estimated)
		}
		shown.Lost, shown.Damaged = survey.Sum(shown.Lost, one.Lost), shown.Damaged+one.Damaged
		shown.Unreadable += one.Unreadable
	}
	sortByLoss(rows)
	shown.Defects = defectsOf(plan, counts)
	fits := call.Search(r)
	rows = slices.DeleteFunc(rows, func(one *restoreRow) bool { return !fits(one.Name) })
	rows, shown.Page, err = call.Cut(r, "page", rows)
	shown.Topics, shown.Silent = withTimes(r.Context(), look, rows), look.Silent()
	return shown, err
}

// read makes a restore plan from the bucket. It returns the cached plan if the metadata, the restore point and the
// requested topics are unchanged.
func (a *Restore) read(ctx context.Context, img *image.Image, topics []string, risk *survey.Risk) (*reading, error) {
	if err := a.reading.Enter(ctx); err != nil {
		return nil, err
	}
	defer a.reading.Leave()
	if a.last != nil && a.last.index >= img.Index && a.last.pointAt == risk.Point.At &&
		slices.Equal(a.last.topics, topics) {
		return a.last, nil
	}
	read := &reading{readAt: time.Now().UnixMilli(), index: img.Index, pointAt: risk.Point.At, topics: topics}
	var err error
	if read.checkpoints, err = checkpoint.List(ctx, a.options.Bucket, img.ClusterID); err == nil {
		read.plan, err = planning.PlanOrSalvage(ctx, planning.Options{
			Bucket: a.options.Bucket, Cluster: img.ClusterID, Topics: topics, Backup: a.options.Replay,
			Check: planning.NewChecker(nil),
		})
	}
	if err == nil {
		read.facts = *read.plan.Facts()
		read.ahead, err = read.plan.PreviewChangelogsAhead(ctx, a.options.Bucket)
	}
	switch {
	case errors.Is(err, checkpoint.ErrNone) && len(read.checkpoints) == 0:
		read.facts.AddIf(true, verdict.CheckpointMissing)
		read.impossible = "The bucket has no checkpoint of this cluster. The controller writes one every " +
			"firn.tier.checkpoint.interval.ms if anything has changed, provided that all nodes have the same firn.object.store."
	case errors.Is(err, checkpoint.ErrNone), errors.Is(err, planning.ErrNoTopic):
		read.facts.AddIf(errors.Is(err, checkpoint.ErrNone), verdict.CheckpointDamaged)
		read.impossible = err.Error()
	case err != nil && ctx.Err() != nil:
		return nil, call.Reject(http.StatusServiceUnavailable,
			"timed out reading the bucket: select fewer topics, or use `firn restore --dry-run`: %w", err)
	case err != nil:
		return nil, call.Reject(http.StatusServiceUnavailable, "read the bucket: %w", err)
	}
	a.last = read
	readAt := read.readAt // copied, so that the timer does not keep a replaced plan in memory
	time.AfterFunc(keptFor, func() {
		a.forget(context.Background(), func(last *reading) bool { return last.readAt == readAt })
	})
	return read, nil
}

// forget drops the cached plan if it is outdated. This frees the manifests of all partitions, which the plan holds.
func (a *Restore) forget(ctx context.Context, outdated func(*reading) bool) {
	if a.reading.Enter(ctx) != nil {
		return
	}
	defer a.reading.Leave()
	if a.last != nil && outdated(a.last) {
		a.last = nil
	}
}

// pointOf describes the restore point that a restore would use, or returns nil if there is none.
func pointOf(read *reading, risk *survey.Risk, seesTopic func(string) bool) *view.RestorePoint {
	if read.estimated && risk.Point.At != 0 {
		return &view.RestorePoint{At: risk.Point.At, Exact: risk.Point.Complete, Inexact: []view.RestoreInexact{}}
	}
	if read.plan == nil || read.plan.Backup == nil || read.plan.Backup.Point == nil {
		return nil
	}
	b := read.plan.Backup
	point := &view.RestorePoint{At: b.Point.At, Exact: b.Exact(), Inexact: []view.RestoreInexact{}}
	for _, one := range b.Inexact {
		if len(point.Inexact) < maxListed && seesTopic(one.Topic) {
			point.Inexact = append(point.Inexact, view.RestoreInexact(one))
		}
	}
	return point
}

func checkpointsOf(read *reading) []view.RestoreCheckpoint {
	shown := []view.RestoreCheckpoint{}
	for _, one := range read.checkpoints {
		shown = append(shown, view.RestoreCheckpoint{
			Key: one.Key, WrittenAt: one.WrittenAt, Topics: one.Topics, Damaged: one.Damage,
			Used: read.plan != nil && read.plan.Checkpoint.Key() == one.Key,
		})
	}
	return shown
}

// command returns the `firn restore` command line that would restore the topics into this node's data directory.
func (a *Restore) command(img *image.Image, topics []string) string {
	words := []string{"firn", "restore"}
	if a.options.Store != "" {
		words = append(words, "--store", call.ShellWord(a.options.Store))
	}
	words = append(words, "--cluster", img.ClusterID.String(), "--data-dir", call.ShellWord(a.options.DataDir))
	for _, topic := range topics {
		words = append(words, "--topic", call.ShellWord(topic))
	}
	return strings.Join(words, " ")
}
