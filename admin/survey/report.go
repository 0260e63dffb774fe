package survey

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/admin/health"
	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/tiering/owner"
	"github.com/firnlog/firn/tiering/verify"
)

const (
	// bucketCheckTimeout limits each bucket access for a health report. It is below rpc.DefaultTimeout, which is how long
	// the requesting node waits for the report.
	bucketCheckTimeout = 2 * time.Second
	// bucketTrust is how long a successful bucket check is cached, because each request costs money.
	bucketTrust = 30 * time.Second
	// checkpointGracePeriod is how far past its interval a checkpoint may be before it is reported as late. It tolerates a
	// few failed attempts.
	checkpointGracePeriod = 5 * time.Minute
)

// HealthRPC returns a node's health report.
const HealthRPC = rpc.Method[HealthRequest, health.Report](rpc.Health)

// HealthRequest is the request of HealthRPC.
type HealthRequest struct {
	// SkipPing omits the request that tests whether the object store responds.
	SkipPing bool `json:",omitempty"`
}

// Report returns this node's health report. It is the handler of HealthRPC.
func (w *Watch) Report(ctx context.Context, request HealthRequest) (health.Report, error) {
	disks := w.disks()
	w.mu.Lock()
	report := w.seen
	for i := range disks {
		disks[i].Growth, disks[i].Watched = w.free[disks[i].Path].Growth()
		disks[i].Evictable = min(w.evictable[disks[i].Path], disks[i].Total-disks[i].Free)
	}
	w.mu.Unlock()
	report.Node, report.Release, report.Disks = w.NodeID, buildinfo.Current().Version, disks
	report.Self, report.IgnoredSettings = w.Self(), w.IgnoredSettings()
	if err := w.MetadataError(); err != nil {
		report.Unwritable = err.Error()
	}
	ends := w.CertificateEnds()
	for _, listener := range slices.Sorted(maps.Keys(ends)) {
		report.Certificates = append(report.Certificates, health.Certificate{Listener: listener, EndsAt: ends[listener]})
	}
	offline, setAside := troubles{}, troubles{}
	for _, partition := range w.Replicas.Partitions() {
		log, err := partition.Log()
		if err == nil {
			report.Bytes, err = report.Bytes+log.Size(), log.Damage()
		}
		if err != nil && (log != nil || errors.Is(err, kafka.KafkaStorageError)) {
			tp := partition.TopicPartition()
			offline.add(health.Trouble{Name: tp.Topic, Reason: damageReason(tp, log, err)})
		}
	}
	for tp, reason := range w.Cleaner.SetAside() {
		if partition, err := w.Replicas.Partition(tp); err == nil && partition.Config().CleanupCompact {
			setAside.add(health.Trouble{Name: tp.Topic, Reason: reason.Error()})
		}
	}
	report.Delivery, report.Occupants, report.Lost, report.Unkept = w.delivery(), w.Occupants(), w.lost(), w.unkept()
	report.Offline, report.SetAside, report.Disabling = offline.list(), setAside.list(), w.disabling()
	report.MetadataAge, report.Followers, report.FetchFailures = w.MetadataAge(), w.followers(), w.fetchFailures()
	w.reportStalls(&report)
	report.Search, report.Registry, report.Tables = w.search(), w.Registry(), w.tables()
	report.Corrupt, report.Outrun = w.corrupt(ctx), w.outrun()
	report.KeptForTables, report.HeldForTables = bytesByTopic(w.KeptForTables()), bytesByTopic(w.HeldForTables())
	w.Elections(&report)
	report.Objects, report.OversizedGroups = w.damagedObjects(), w.oversizedGroups()
	report.Verified, report.Bucket = w.verified(), w.askBucket(ctx, request.SkipPing)
	return report, nil
}

func (w *Watch) disks() (disks []health.Disk) {
	measure := func(path string) health.Disk {
		space, _ := w.FS.Space(path) // on an error the sizes are zero, which means unknown
		return health.Disk{Path: path, Total: space.TotalBytes, Free: space.FreeBytes, Reserve: w.ReserveBytes}
	}
	for _, dir := range w.Logs.Directories() {
		if dir.Err != nil {
			disks = append(disks, health.Disk{Path: dir.Path, Failed: true, Reason: systemReason(dir.Err)})
		} else {
			disks = append(disks, measure(dir.Path))
		}
	}
	metadata := measure(w.MetadataDir)
	if !slices.ContainsFunc(disks, func(disk health.Disk) bool { return standsFor(disk, metadata) }) {
		disks = append(disks, metadata)
	}
	return disks
}

// standsFor reports whether the checks of a log disk also cover the metadata directory, because that is on the same
// volume, or on one of the same size that is no fuller. The tolerance allows for writes between the two measurements.
func standsFor(logs, metadata health.Disk) bool {
	return logs.Total == metadata.Total && logs.Free-metadata.Free <= logs.Total/100
}

// systemReason returns the text of an fs.PathError without the path, which may reveal a topic name. It returns "" for
// other errors.
func systemReason(err error) string {
	var failure *fs.PathError
	if errors.As(err, &failure) {
		return failure.Err.Error()
	}
	return ""
}

// verified returns the result of the last verification, without topics that have been deleted since.
func (w *Watch) verified() health.Verified {
	progress, img, bad := w.Verifier.Progress(), w.Image(), troubles{}
	for _, finding := range progress.Findings {
		if _, exists := img.TopicInfo(finding.Topic); exists && finding.Kind != verify.Unknown &&
			finding.Kind != verify.Lost && !w.Verifier.Resolved(finding) {
			bad.add(health.Trouble{Name: finding.Topic})
		}
	}
	return health.Verified{
		StartedAt: progress.StartedAt, Depth: slices.Index(verify.Depths(), progress.Depth),
		Whole: !progress.Running && progress.Err == "" && len(progress.Topics) == 0,
		Bad:   bad.list(), Stray: int(progress.Found[verify.Unknown]), Metadata: progress.Metadata, Earlier: progress.Earlier,
	}
}

func (w *Watch) oversizedGroups() []health.Trouble {
	all := troubles{}
	for _, one := range w.Groups.Oversized() {
		all.add(health.Trouble{Name: one.Group, Reason: one.Setting, Amount: one.Enough})
	}
	return all.list()
}

func (w *Watch) outrun() []health.Trouble {
	outrun := troubles{}
	for _, log := range w.Checkpoints.Outrun() {
		outrun.add(health.Trouble{Name: log.Topic, Amount: log.Offsets, For: log.For})
	}
	return outrun.list()
}

// askBucket checks that the bucket is reachable and still owned by this cluster.
func (w *Watch) askBucket(ctx context.Context, skipPing bool) (bucket health.Bucket) {
	if !w.Proof.Shared(w.Image()) {
		return health.Bucket{Missing: true}
	}
	w.mu.Lock()
	trusted := time.Since(w.bucketAt) < bucketTrust
	w.mu.Unlock()
	if !trusted && !skipPing {
		ctx, cancel := context.WithTimeout(ctx, bucketCheckTimeout)
		defer cancel()
		if err := w.Guard.Ping(ctx); err != nil {
			bucket.Error = err.Error()
		} else {
			w.mu.Lock()
			w.bucketAt = time.Now()
			w.mu.Unlock()
		}
	}
	if stop := w.Guard.Stopped(); stop != nil {
		return health.Bucket{
			Superseded: stop.Cause == owner.TakenOver, Wrong: stop.Cause == owner.WrongStore, Ahead: stop.Cause == owner.Ahead,
			Evidence: stop.Evidence,
		}
	}
	if late := w.Checkpoints.SinceSuccess(); late > w.CheckpointInterval+checkpointGracePeriod {
		bucket.CheckpointsLate = late
	}
	if status := w.Tier.Collection(); status.Err != nil {
		text := status.Err.Error()
		bucket.DeletionsFailing, bucket.DeletionError = time.Since(status.FailingSince), text[:min(len(text), maxReason)]
	}
	return bucket
}
