//go:build integration

package integration

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	brokerHost    = "broker"
	brokerAddress = "broker:9092"
	httpAddress   = "broker:9644"
)

// briefUndo is for tests that wait for the collection of old records, which would else stay for three days.
const briefUndo = "firn.tier.undo.ms=1800000"

// scenario is one broker in fake time, with a client on another host of a network in memory. The broker may be stopped,
// crashed and started again; the clients of the scenario live on.
type scenario struct {
	*testbed.Clients
	settings []string
	host     string
	disks    *machine.Disks
	bucket   *objectstore.Faulty // around the disks' bucket, of the node that runs
	node     *firn.Node
	// onFile and onBucket, when set before a start, see each operation of the node first. They may call powerOff.
	onFile   func(op vfs.Op)
	onPebble func(op errorfs.Op)
	onBucket func(call objectstore.Call)
	// wrapBucket, when set before a start, stands before the bucket.
	wrapBucket func(objectstore.Bucket) objectstore.Bucket

	mu   sync.Mutex     // guards the fields below
	fate *rand.Rand     // decides on crashes; apart from random, since they come from any goroutine
	left *machine.Disks // what powerOff has left
}

// run plays a scenario in a bubble of fake time: a broker is running when body begins, and is stopped cleanly at the
// end. The seed decides on what the scenario leaves to chance.
func run(t *testing.T, seed uint64, settings []string, body func(s *scenario)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := &scenario{
			Clients: testbed.NewClients(t, seed, brokerAddress), settings: settings, host: brokerHost,
			fate: rand.New(rand.NewPCG(seed, 1)), disks: machine.NewDisks(),
		}
		// Where a round trip takes no time, a client that asks again and again keeps time from passing at all.
		s.Network.Delay(brokerHost, testbed.ClientHost, 200*time.Microsecond)
		s.start()
		t.Cleanup(func() {
			if s.node != nil {
				s.stop()
			}
		})
		body(s)
	})
}

// twin is a broker of its own on the same disks, to be started on another host.
func (s *scenario) twin(hostName string) *scenario {
	return &scenario{
		Clients: s.Clients, disks: s.disks, host: hostName,
		settings: append(slices.Clone(s.settings), "listeners=PLAINTEXT://"+hostName+":9092",
			"firn.http.listener="+hostName+":9644"),
	}
}

// config is the node's: everything under DataDir, in fewer bytes than by default, since all of it is in memory.
func (s *scenario) config() firn.Config {
	s.Helper()
	settings := append([]string{
		"listeners=PLAINTEXT://" + brokerAddress, "firn.http.listener=" + httpAddress, "firn.data.dir=" + machine.DataDir,
		"log.retention.check.interval.ms=1000", "remote.log.manager.task.interval.ms=1000",
		"firn.log.dirs.reserve.bytes=65536", "firn.http.write=true",
	}, s.settings...)
	return testbed.Try(firn.LoadConfig(firn.Sources{Set: settings})).OrFail(s.T)
}

// start starts the broker on the disks.
func (s *scenario) start() {
	s.Helper()
	s.node = testbed.Try(s.tryStart()).OrFail(s.T)
}

func (s *scenario) tryStart() (*firn.Node, error) {
	s.mu.Lock()
	s.left = nil
	s.mu.Unlock()
	files := vfs.NewGated(s.disks.Files, &s.disks.Gate)
	if hook := s.onFile; hook != nil {
		files = vfs.NewFaulty(files, func(op vfs.Op) error {
			hook(op)
			return nil
		})
	}
	onBucket := s.onBucket
	s.bucket = objectstore.NewFaulty(s.disks.Bucket, func(call objectstore.Call, _ objectstore.Fault) {
		if onBucket != nil {
			onBucket(call)
		}
	})
	bucket := objectstore.Bucket(s.bucket)
	if s.wrapBucket != nil {
		bucket = s.wrapBucket(bucket)
	}
	metadata := s.disks.Metadata()
	if hook := s.onPebble; hook != nil {
		metadata = errorfs.Wrap(metadata, errorfs.InjectorFunc(func(op errorfs.Op) error {
			hook(op)
			return nil
		}))
	}
	return firn.Start(s.Ctx(), s.config(), firn.Dependencies{
		Logger: slog.New(slog.NewTextHandler(s.Output(), &slog.HandlerOptions{Level: slog.LevelInfo})),
		FS:     files, PebbleFS: metadata, Network: s.Network.Host(s.host), Bucket: bucket,
	})
}

// stop stops the broker cleanly.
func (s *scenario) stop() {
	s.Helper()
	node := s.node
	s.node = nil
	s.Must(node.Stop(s.Ctx()))
}

// restart stops the broker cleanly and starts it again. If the power goes meanwhile it is a crash after all.
func (s *scenario) restart() {
	s.Helper()
	s.stop()
	if !s.isOff() {
		s.start()
	}
	s.revive()
}

// powerOff ends the node as seen from outside: nothing reaches a client any more, and the disks are left as they are at
// this instant. It may be called from within an operation of the node, and only the first call counts. Then crash.
func (s *scenario) powerOff(what machine.Loss) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.left != nil {
		return
	}
	// First the network: what was acknowledged until now must be on the disks, what comes later is never heard of.
	s.Network.Partition(brokerHost, testbed.ClientHost)
	if what == loseAnything {
		what = machine.Loss(s.fate.IntN(numberOfLossKinds))
	}
	s.left = s.disks.Clone(what, s.fate)
	s.Network.Disconnect(brokerHost, testbed.ClientHost)
}

// crash ends the node, here unless powerOff did it before, and starts another on what the disks have left. The power
// may go again during the start.
func (s *scenario) crash(what machine.Loss) {
	s.Helper()
	s.powerOff(what)
	s.revive()
}

// revive starts the broker on what a power cut has left of its disks, as often as the power goes.
func (s *scenario) revive() {
	s.Helper()
	for s.isOff() {
		s.bury()
		s.start()
	}
}

func (s *scenario) isOff() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.left != nil
}

// bury gets rid of a node that has crashed: what it still does on its disks nobody will ever see.
func (s *scenario) bury() {
	if node := s.node; node != nil {
		s.node = nil
		_ = node.Stop(s.Ctx())
	}
	s.disks = s.left
	s.Network.Heal(brokerHost, testbed.ClientHost)
}

// verifyLogs checks every checksum, record, offset and index of the broker's logs. The broker must be stopped, or idle.
func (s *scenario) verifyLogs() {
	s.Helper()
	for _, folder := range s.logFolders() {
		if strings.HasSuffix(folder, "-delete") {
			continue
		}
		report := testbed.Try(storage.Verify(s.disks.Files, path.Join(machine.DataDir, "log", folder))).OrFail(s.T)
		for _, problem := range report.Problems {
			s.Errorf("%+v", problem)
		}
	}
}

// localSegments are the base offsets' file names of the segments on local disk.
func (s *scenario) localSegments(topic string, partition int32) []string {
	s.Helper()
	names := testbed.Try(s.disks.Files.List(path.Join(machine.DataDir, "log", fmt.Sprintf("%s-%d", topic, partition)))).OrFail(s.T)
	return slices.DeleteFunc(names, func(name string) bool { return path.Ext(name) != ".log" })
}

// logFolders are the folders of partitions on local disk, deleted ones too.
func (s *scenario) logFolders() []string {
	s.Helper()
	dir := path.Join(machine.DataDir, "log")
	return slices.DeleteFunc(testbed.Try(s.disks.Files.List(dir)).OrFail(s.T), func(name string) bool {
		return !testbed.Try(s.disks.Files.Stat(path.Join(dir, name))).OrFail(s.T).IsDir()
	})
}

// objects are the keys in the bucket of what belongs, or belonged, to topics.
func (s *scenario) objects() []string {
	s.Helper()
	var keys []string
	s.Must(s.disks.Bucket.List(s.Ctx(), "", "", func(info objectstore.ObjectInfo) error {
		if !strings.Contains(info.Key, "/meta/") && !strings.Contains(info.Key, "/owner/") &&
			!strings.HasSuffix(info.Key, "/claim") {
			keys = append(keys, info.Key)
		}
		return nil
	}))
	return keys
}

const (
	numberOfLossKinds = int(machine.LoseAllUnsynced) + 1

	loseAnything machine.Loss = -1 // one of those, by chance
)
