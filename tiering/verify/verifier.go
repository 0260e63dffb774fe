package verify

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Metadata is the cluster metadata that a Verifier needs to determine which objects must exist in the bucket, and which
// may.
type Metadata interface {
	Image() *image.Image
	// WaitReady blocks until this node has applied all commands that the controller acknowledged before the call.
	WaitReady(ctx context.Context) error
	GarbageFrom(first command.CollectedObject) iter.Seq2[command.Garbage, error]
	// Reserved returns a partition's reserved upload ids. An object with such an id may exist without being committed yet.
	Reserved(tp kafka.TopicIDPartition) ([]kafka.UUID, error)
}

// Store persists the Verifier's progress across restarts.
type Store interface {
	Get(key []byte) ([]byte, error)
	Set(key, value []byte) error
}

// Options configure a Verifier.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer // nil registers nothing
	BrokerID   kafka.BrokerID
	ClusterID  kafka.UUID
	Bucket     objectstore.Bucket
	Metadata   Metadata
	Manifests  *manifest.Manifests
	Store      Store
	Tracker    Tracker // may be nil
	// Compare, if set, compares the metadata of the nodes. It returns nil on a single node.
	Compare func(context.Context) (*command.Comparison, error)
	Heavy   *heavy.Budget // paces decompression; it may be nil
	// Checkpoint, if set, reads the newest checkpoint recorded in the metadata, and returns the error for each unreadable
	// object, by key. It asks the controller to write those objects again. It does nothing if there is no checkpoint or
	// the nodes do not share the bucket.
	Checkpoint func(context.Context) (map[string]error, error)
	// Backup, if set, checks the newest restore point, and returns the error for each unreadable object, by key. It reads
	// the objects' contents only if pace, which throttles those reads, is not nil.
	Backup func(ctx context.Context, pace func(context.Context, int64) error) (map[string]error, error)
	// ScrubInterval is the time from the end of the last verification to the next scrub, an automatic verification of
	// everything. 0 disables periodic scrubs.
	ScrubInterval time.Duration
	ScrubDepth    Depth
	// BytesPerSecond limits the rate at which segments and backup objects are read at depth Data; 0 means no limit.
	BytesPerSecond int64
}

// Depth is how thoroughly objects are checked.
type Depth string

// The depths. Each includes the checks of the previous one.
const (
	Listing Depth = "listing" // each object exists with the right size, and none is unreferenced
	Tails   Depth = "tails"   // each segment's tail matches the manifest; one request per segment
	Data    Depth = "data"    // every byte is read, and every checksum is verified
)

// Depths returns all depths.
func Depths() []Depth { return []Depth{Listing, Tails, Data} }

// Kind classifies a finding.
type Kind string

// The kinds of findings.
const (
	Missing  Kind = "missing"  // listed in a manifest, checkpoint or restore point, but archived or absent from the bucket
	Size     Kind = "size"     // the object's size differs from the manifest's
	Damaged  Kind = "damaged"  // the object's contents are corrupt
	Unknown  Kind = "unknown"  // neither referenced nor pending deletion
	Manifest Kind = "manifest" // a sealed manifest object is unreadable, so its items are not checked
	Lost     Kind = "lost"     // the object lacks records that were corrupt before their upload
)

// Kinds returns all kinds of findings.
func Kinds() []Kind { return []Kind{Missing, Size, Damaged, Unknown, Manifest, Lost} }

// Finding is one problem that a verification has found.
type Finding struct {
	Kind       Kind
	Topic      string
	Partition  int32
	BaseOffset int64
	EndOffset  int64
	Key        string
	Detail     string
}

// Request specifies what to verify.
type Request struct {
	Topics []string // empty means all tiered topics except attached ones
	Depth  Depth
}

// maxFindings limits the length of Progress.Findings. Further findings are only counted and logged.
const maxFindings = 1000

// Progress is the state of a verification. It is kept in the state database.
type Progress struct {
	Request
	Scrub bool // started automatically, not on request
	// Scheduled is true if Schedule has requested a scrub that will run after this verification.
	Scheduled  bool `json:",omitempty"`
	Initial    bool `json:",omitempty"` // true for a scrub started by Schedule
	Running    bool
	Partitions int // number of partitions to verify
	Verified   int // partitions done so far
	Objects    int64
	Bytes      int64
	Found      map[Kind]int64
	Findings   []Finding
	StartedAt  int64 // Unix ms
	EndedAt    int64 // Unix ms; 0 while it runs
	Err        string
	// Metadata is the last comparison of the nodes' metadata, or nil. Compared is true if it was made by this
	// verification.
	Metadata *command.Comparison `json:",omitempty"`
	Compared bool                `json:",omitempty"`
	// Earlier holds older metadata comparisons, newest first. Each is the latest one to include some node that the
	// comparison in Metadata does not cover.
	Earlier []command.Comparison `json:",omitempty"`

	// The resume position: everything before this topic, partition and offset is done.

	Topic     kafka.TopicID
	Partition int32
	Offset    int64
}

// ErrBusy means that a requested verification is already running.
var ErrBusy = errors.New("a verification is already in progress: see `firn tier verify --status`")

// Verifier verifies the bucket. Its methods may be called concurrently.
type Verifier struct {
	*Examiner
	options   Options
	metrics   metrics
	wake      chan struct{}         // capacity 1; wakes Run
	requested func(context.Context) // the callback set by OnRequest, or nil

	mu       sync.Mutex // guards the fields below
	progress Progress
	stop     context.CancelFunc // cancels the running verification; nil if there is none
}

// flow is the key with which objectstore.WithFlow groups a verification's requests.
type flow struct{}

// New returns a Verifier with its saved progress loaded.
func New(options Options) *Verifier {
	v := &Verifier{
		options: options, metrics: newMetrics(options.Registerer), wake: make(chan struct{}, 1),
		Examiner: NewExaminer(options.Bucket, options.BytesPerSecond, options.Heavy),
	}
	v.onRead = v.read
	v.load()
	for _, finding := range v.progress.Findings {
		v.suspect(finding)
	}
	return v
}

// Schedule requests a scrub (an automatic verification) of a store that may be missing objects, for example after a
// restore, an adoption or a change of its URL. The scrub waits for any running requested verification, survives a
// restart, and runs whether or not the node is the controller. It only checks the objects that the manifests list: a
// restore leaves unreferenced objects behind, and other nodes may not have joined yet for a metadata comparison.
func (v *Verifier) Schedule() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.progress.Scheduled = true
	if !v.progress.Running || v.progress.Scrub {
		v.beginScheduled()
	}
	v.save()
}

// beginScheduled starts the scrub that Schedule requested. The caller must hold mu.
func (v *Verifier) beginScheduled() {
	v.begin(Progress{Request: Request{Depth: Listing}, Scrub: true, Initial: true})
}

// resultTime is how long the result of a requested verification stays visible before a scheduled one replaces it.
const resultTime = time.Minute

// Start begins a verification. It replaces a running scrub, but returns ErrBusy during a requested verification.
func (v *Verifier) Start(request Request) error {
	if !slices.Contains(Depths(), request.Depth) {
		return fmt.Errorf("unknown depth %q: use one of %v", request.Depth, Depths())
	}
	img := v.options.Metadata.Image()
	for _, name := range request.Topics {
		if topic, found := img.Topic(name); !found || !tiered(topic) {
			return fmt.Errorf("topic %s is not a tiered topic of this cluster: %w", name, kafka.UnknownTopicOrPartition)
		}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.progress.Running && !v.progress.Scrub {
		return ErrBusy
	}
	scheduled := v.progress.Scheduled || v.progress.Running && v.progress.Initial
	v.begin(Progress{Request: request, Scheduled: scheduled && len(request.Topics) > 0})
	return nil
}

// Stop ends the verification under way, if there is one.
func (v *Verifier) Stop() {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.progress.Running {
		return
	}
	v.progress.Running, v.progress.EndedAt, v.progress.Err = false, time.Now().UnixMilli(), "it was stopped"
	v.save()
	v.interrupt()
}

// begin replaces the current verification with a new one. The caller must hold mu.
func (v *Verifier) begin(next Progress) {
	next.Running, next.StartedAt, next.Found = true, time.Now().UnixMilli(), map[Kind]int64{}
	// Keep the metadata comparisons, so that verifying only some topics does not hide a known difference.
	next.Metadata, next.Earlier = v.progress.Metadata, v.progress.Earlier
	v.progress = next
	v.interrupt()
}

// interrupt cancels the running verification and wakes Run. The caller must hold mu.
func (v *Verifier) interrupt() {
	if v.stop != nil {
		v.stop()
	}
	retry.Wake(v.wake)
}

// Progress returns the state of the current or last verification.
func (v *Verifier) Progress() Progress {
	v.mu.Lock()
	defer v.mu.Unlock()
	shown := v.progress
	shown.Findings = slices.Clone(shown.Findings)
	shown.Found = map[Kind]int64{}
	for kind, count := range v.progress.Found {
		shown.Found[kind] = count
	}
	return shown
}

// progressKey is the key under which Progress is saved in the Store.
var progressKey = []byte("progress")

// retryAfter is the delay before a failed verification is retried, and the polling interval of an idle node that is not
// the controller.
const retryAfter = 30 * time.Second

// Run executes requested verifications and scrubs until ctx is done. It resumes a verification that a shutdown
// interrupted.
func (v *Verifier) Run(ctx context.Context) {
	ctx = objectstore.WithFlow(ctx, flow{})
	for ctx.Err() == nil {
		wait := v.step(ctx)
		timer := time.NewTimer(wait)
		select {
		case <-ctx.Done():
		case <-v.wake:
		case <-timer.C:
		}
		timer.Stop()
	}
}

// step runs any pending verification, and returns the time until the next check. A requested verification runs on the
// broker that received the request, and a periodic scrub on the controller.
func (v *Verifier) step(ctx context.Context) time.Duration {
	isController := v.options.Metadata.Image().Controller == v.options.BrokerID
	v.mu.Lock()
	if v.progress.Scheduled && !v.progress.Running {
		if wait := time.Until(time.UnixMilli(v.progress.EndedAt).Add(resultTime)); wait > 0 {
			v.mu.Unlock()
			return wait
		}
		v.beginScheduled()
	}
	if !isController && (!v.progress.Running || v.progress.Scrub && !v.progress.Initial) {
		v.mu.Unlock()
		return retryAfter
	}
	if !v.progress.Running {
		if wait := v.untilScrub(); wait > 0 {
			v.mu.Unlock()
			return wait
		}
		v.begin(Progress{Request: Request{Depth: v.options.ScrubDepth}, Scrub: true})
	}
	running, stop := context.WithCancel(ctx)
	v.stop = stop
	v.mu.Unlock()
	defer stop()
	if v.requested != nil && !v.Progress().Scrub {
		v.requested(running)
	}
	err := v.verify(running)
	v.mu.Lock()
	defer v.mu.Unlock()
	v.stop = nil
	switch {
	case running.Err() != nil:
		return 0 // the verification was stopped or replaced, or the node is shutting down
	case err != nil:
		v.progress.Err = err.Error()
		v.options.Logger.Warn("bucket verification failed, retrying", "err", err)
		v.save()
		return retryAfter
	}
	v.progress.Running, v.progress.EndedAt, v.progress.Err = false, time.Now().UnixMilli(), ""
	v.metrics.ended(v.progress)
	v.options.Logger.Info("verified bucket", "depth", string(v.progress.Depth), "objects", v.progress.Objects,
		"findings", len(v.progress.Findings))
	v.save()
	return 0
}

// never is how long Run sleeps between checks when periodic scrubs are disabled.
const never = 24 * time.Hour

// untilScrub returns the time until the next scrub. The caller must hold mu.
func (v *Verifier) untilScrub() time.Duration {
	if v.options.ScrubInterval <= 0 {
		return never
	}
	due := time.UnixMilli(v.progress.EndedAt).Add(v.options.ScrubInterval)
	if v.progress.EndedAt == 0 { // a new node has little to verify, so wait a whole interval
		v.progress.EndedAt = time.Now().UnixMilli()
		v.save()
		return v.options.ScrubInterval
	}
	return time.Until(due)
}

// load reads the saved progress. Unreadable progress is discarded, since nothing depends on it.
func (v *Verifier) load() {
	v.mu.Lock()
	defer v.mu.Unlock()
	data, err := v.options.Store.Get(progressKey)
	if err == nil && len(data) > 0 {
		err = json.Unmarshal(data, &v.progress)
	}
	if err != nil {
		v.options.Logger.Warn("failed to load verification progress", "err", err)
		v.progress = Progress{}
	}
	if v.progress.Found == nil {
		v.progress.Found = map[Kind]int64{}
	}
	v.metrics.ended(v.progress)
}

// save persists the progress. If that fails, a restart only repeats some work. The caller must hold mu.
func (v *Verifier) save() {
	data, err := json.Marshal(v.progress)
	if err == nil {
		err = v.options.Store.Set(progressKey, data)
	}
	if err != nil {
		v.options.Logger.Warn("failed to save verification progress", "err", err)
	}
}
