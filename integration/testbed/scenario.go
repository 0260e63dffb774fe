package testbed

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// The host and the addresses of the broker of a Scenario.
const (
	BrokerHost    = "broker"
	BrokerAddress = "broker:9092"
	HTTPAddress   = "broker:9644"
)

// BriefUndo is a setting for tests that wait for the deletion of old records, which otherwise stay for three days.
const BriefUndo = "firn.tier.undo.ms=1800000"

// NoBackup is a setting for tests whose subject is a cluster without the continuous backup, or that count requests or
// objects and cannot tell those of the backup apart. Each use has a comment with the reason.
const NoBackup = "firn.backup.interval.ms=0"

// SmallInternalTopics are settings that make restores quicker, because each restore recreates these topics.
var SmallInternalTopics = []string{"offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=2"}

// Scenario is a single broker in fake time, with clients on another host of an in-memory network. The clients keep
// running while the broker stops, crashes and starts.
type Scenario struct {
	*Clients
	Settings []string
	Host     string
	Disks    *machine.Disks
	Bucket   *objectstoretest.Faulty // wraps Disks.Bucket for the running node
	Node     *firn.Node
	// These hooks, if set before a start, run before each operation of the node. They may call PowerOff.
	OnFile   func(op vfs.Op)
	onPebble func(op errorfs.Op)
	OnBucket func(call objectstoretest.Call)
	// WrapBucket, if set before a start, wraps the node's bucket.
	WrapBucket func(objectstore.Bucket) objectstore.Bucket

	mu   sync.Mutex     // guards the fields below
	Fate *rand.Rand     // for crashes, which cannot share Random because any goroutine may cause one
	left *machine.Disks // the disks as PowerOff left them
}

// InScenario runs body in a bubble with a running broker, which it shuts down at the end. FIRN_SEED overrides the
// seed.
func InScenario(t *testing.T, seed uint64, settings []string, body func(s *Scenario)) {
	t.Helper()
	seed = seedTest(t, seed)
	synctest.Test(t, func(t *testing.T) {
		s := &Scenario{
			Clients: NewClients(t, seed, BrokerAddress), Settings: settings, Host: BrokerHost,
			Fate: rand.New(rand.NewPCG(seed, 1)), Disks: machine.NewDisks(),
		}
		// Without latency, a client that retries in a loop would stop fake time.
		s.Network.Delay(BrokerHost, ClientHost, 200*time.Microsecond)
		s.Start()
		t.Cleanup(func() {
			if s.Node != nil {
				s.Stop()
			}
		})
		body(s)
	})
}

// Twin returns a second broker that uses the same disks from another host.
func (s *Scenario) Twin(hostName string) *Scenario {
	return &Scenario{
		Clients: s.Clients, Disks: s.Disks, Host: hostName,
		Settings: append(slices.Clone(s.Settings), "listeners=PLAINTEXT://"+hostName+":9092",
			"firn.http.listener="+hostName+":9644"),
	}
}

// Config returns the broker's configuration. Its sizes are below the defaults, because all data is in memory.
func (s *Scenario) Config() firn.Config {
	s.Helper()
	settings := append([]string{
		"listeners=PLAINTEXT://" + BrokerAddress, "firn.http.listener=" + HTTPAddress, "firn.data.dir=" + machine.DataDir,
		"log.retention.check.interval.ms=1000", "remote.log.manager.task.interval.ms=1000",
		"firn.log.dirs.reserve.bytes=65536", "firn.http.write=true",
		"firn.object.store=" + SharedStore,  // which enables the backup
		"firn.remote.storage.default=false", // each test says which of its topics are tiered
	}, s.Settings...)
	return Try(firn.LoadConfig(firn.Sources{Set: settings})).OrFail(s.T)
}

// Start starts the broker on its disks.
func (s *Scenario) Start() {
	s.Helper()
	s.Node = Try(s.TryStart()).OrFail(s.T)
}

// TryStart starts a node on the disks, and returns it without setting s.Node.
func (s *Scenario) TryStart() (*firn.Node, error) {
	s.mu.Lock()
	s.left = nil
	s.mu.Unlock()
	files := vfs.NewGated(s.Disks.Files, &s.Disks.Gate)
	if hook := s.OnFile; hook != nil {
		files = vfs.NewFaulty(files, func(op vfs.Op) error {
			hook(op)
			return nil
		})
	}
	onBucket := s.OnBucket
	s.Bucket = objectstoretest.NewFaulty(s.Disks.Bucket, func(call objectstoretest.Call, _ objectstoretest.Fault) {
		if onBucket != nil {
			onBucket(call)
		}
	})
	bucket := objectstore.Bucket(s.Bucket)
	if s.WrapBucket != nil {
		bucket = s.WrapBucket(bucket)
	}
	metadata := s.Disks.Metadata()
	if hook := s.onPebble; hook != nil {
		metadata = errorfs.Wrap(metadata, errorfs.InjectorFunc(func(op errorfs.Op) error {
			hook(op)
			return nil
		}))
	}
	return firn.Start(s.Ctx(), s.Config(), firn.Dependencies{
		Logger: slog.New(slog.NewTextHandler(s.Output(), &slog.HandlerOptions{Level: slog.LevelInfo})),
		FS:     files, PebbleFS: metadata, Network: s.Network.Host(s.Host), Bucket: bucket,
	})
}

// Stop shuts the broker down cleanly.
func (s *Scenario) Stop() {
	s.Helper()
	node := s.Node
	s.Node = nil
	s.Must(node.Stop(s.Ctx()))
}

// Restart shuts the broker down and starts it again. A power loss in between makes that a crash.
func (s *Scenario) Restart() {
	s.Helper()
	s.Stop()
	if !s.IsOff() {
		s.Start()
	}
	s.Revive()
}

// PowerOff disconnects the node and captures its disks as they are now. It may be called from within an operation of
// the node, and only the first call counts. Crash or Revive starts the broker again.
func (s *Scenario) PowerOff(what machine.Loss) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.left != nil {
		return
	}
	// Cut the network first, so that no write is acknowledged after the disks are captured.
	s.Network.Partition(BrokerHost, ClientHost)
	if what == LoseAnything {
		what = machine.Loss(s.Fate.IntN(NumberOfLossKinds))
	}
	s.left = s.Disks.Clone(what, s.Fate)
	s.Network.Disconnect(BrokerHost, ClientHost)
}

// Crash cuts the power, unless it is already off, and starts the broker again.
func (s *Scenario) Crash(what machine.Loss) {
	s.Helper()
	s.PowerOff(what)
	s.Revive()
}

// Revive starts the broker after a power loss, and again if the power fails during the start.
func (s *Scenario) Revive() {
	s.Helper()
	for s.IsOff() {
		s.DiscardNode()
		s.Start()
	}
}

// IsOff reports whether the power is off.
func (s *Scenario) IsOff() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.left != nil
}

// DiscardNode stops a crashed node, and discards what it has written since the power loss.
func (s *Scenario) DiscardNode() {
	if node := s.Node; node != nil {
		s.Node = nil
		_ = node.Stop(s.Ctx())
	}
	s.Disks = s.left
	s.Network.Heal(BrokerHost, ClientHost)
}

// VerifyLogs checks every checksum, record, offset and index of the logs. The broker must be stopped or idle.
func (s *Scenario) VerifyLogs() {
	s.Helper()
	for _, folder := range s.LogFolders() {
		if strings.HasSuffix(folder, "-delete") {
			continue
		}
		report := Try(storage.Verify(s.Disks.Files, path.Join(machine.DataDir, "log", folder))).OrFail(s.T)
		for _, problem := range report.Problems {
			s.Errorf("%+v", problem)
		}
	}
}

// LocalSegments returns the file names of a partition's local segments.
func (s *Scenario) LocalSegments(topic string, partition int32) []string {
	s.Helper()
	names := Try(s.Disks.Files.List(path.Join(machine.DataDir, "log", fmt.Sprintf("%s-%d", topic, partition)))).OrFail(s.T)
	return slices.DeleteFunc(names, func(name string) bool { return path.Ext(name) != ".log" })
}

// LogFolders returns the partition directories, including those of deleted partitions.
func (s *Scenario) LogFolders() []string {
	s.Helper()
	dir := path.Join(machine.DataDir, "log")
	return slices.DeleteFunc(Try(s.Disks.Files.List(dir)).OrFail(s.T), func(name string) bool {
		return !Try(s.Disks.Files.Stat(path.Join(dir, name))).OrFail(s.T).IsDir()
	})
}

// Objects returns the keys of the objects that belong, or belonged, to topics. Those of the backup are the cluster's.
func (s *Scenario) Objects() []string {
	s.Helper()
	var keys []string
	s.Must(s.Disks.Bucket.List(s.Ctx(), "", "", func(info objectstore.ObjectInfo) error {
		if !strings.Contains(info.Key, "/meta/") && !strings.Contains(info.Key, "/owner/") &&
			!strings.Contains(info.Key, "/backup/") && !strings.HasSuffix(info.Key, "/claim") &&
			!strings.HasSuffix(info.Key, MarkerObject) {
			keys = append(keys, info.Key)
		}
		return nil
	}))
	return keys
}

// The kinds of data loss in a crash.
const (
	NumberOfLossKinds = int(machine.LoseAllUnsynced) + 1

	LoseAnything machine.Loss = -1 // a random kind
)

// CutAtFileOperation returns a counter that each write to the logs or the metadata decrements. The power fails when it
// reaches 0.
func (s *Scenario) CutAtFileOperation() *atomic.Int64 {
	var countdown atomic.Int64
	count := func() {
		if countdown.Load() > 0 && countdown.Add(-1) == 0 {
			s.PowerOff(LoseAnything)
		}
	}
	s.OnFile = func(op vfs.Op) {
		if op.Kind.Changes() {
			count()
		}
	}
	s.onPebble = func(op errorfs.Op) {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			count()
		}
	}
	s.Restart()
	return &countdown
}

// LoseDisks crashes the broker and empties its disks. Only the bucket remains.
func (s *Scenario) LoseDisks() {
	s.Helper()
	if s.Node != nil {
		s.PowerOff(machine.LoseNothing)
		s.DiscardNode()
	}
	bucket := s.Disks.Bucket
	s.Disks = machine.NewDisks()
	s.Disks.Bucket = bucket
}

// TryRestore restores from a bucket onto the broker's disks.
func (s *Scenario) TryRestore(options firn.RestoreOptions, bucket objectstore.Bucket) (*firn.RestoreReport, error) {
	ctx, cancel := context.WithTimeout(s.Ctx(), time.Minute)
	defer cancel()
	return firn.Restore(ctx, s.Config(), firn.Dependencies{
		Logger: slog.New(slog.NewTextHandler(s.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})),
		FS:     s.Disks.Files, PebbleFS: s.Disks.Metadata(),
		Network: s.Network.Host(s.Host), Bucket: bucket,
	}, options)
}

// Restore restores the cluster onto the disks, and starts the broker.
func (s *Scenario) Restore(options firn.RestoreOptions) *firn.RestoreReport {
	s.Helper()
	report := Try(s.TryRestore(options, s.Disks.Bucket)).OrFail(s.T)
	s.Start()
	return report
}

// AwaitCheckpoint waits long enough for a checkpoint of the current state.
func (s *Scenario) AwaitCheckpoint() { s.Sleep(2*time.Minute + time.Second) }
