//go:build release

package upgrade

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/launch"
	"github.com/firnlog/firn/internal/feature"
)

// oldTopics are written by the last release. Each feature has its own.
var oldTopics = []string{"old-hidden", "old-deleted", "old-packed", "old-people", "old-jobs", "old-shared"}

// upgraded is a cluster at the newest level, with data of the last release.
type upgraded struct {
	*user
	fleet      *fleet
	oldObjects []string // the segment objects that the last release has written, relative to the bucket
}

// TestUnderLoadTheFeaturesWorkOnTheDataOfTheLastRelease upgrades a cluster and raises the level. The load runs
// until the end.
//
// Upgrade and undo, packing, tables, erasure, schema registry, share groups, read replicas, links: once the level is
// raised, they work on the records and objects of 0.8.
func TestUnderLoadTheFeaturesWorkOnTheDataOfTheLastRelease(t *testing.T) {
	f := newFleet(t)
	for i := range f.settings {
		f.settings[i] = append(f.settings[i], "firn.tier.checkpoint.interval.ms=1000", "firn.tier.gc.grace.ms=1000")
	}
	f.start(*latestBinary, 1, 2, 3)
	l := startLoad(t, 3, f.address(1), f.address(2), f.address(3))
	l.awaitVoters(len(f.nodes))
	for _, topic := range oldTopics {
		l.writeOldTopic(topic)
	}
	l.writeOldSchemas()
	for _, topic := range oldTopics {
		l.await(topic+" is in the bucket", func(ctx context.Context) bool {
			starts, _ := l.admin.ListLocalLogStartOffsets(ctx, topic)
			return starts[topic][0].Offset >= (oldSegments-1)*oldSegmentRecords
		})
	}
	oldObjects := f.segmentObjects()

	ports, err := launch.FreePorts(t.Context(), len(f.nodes))
	must(t, err)
	for i, port := range ports {
		f.settings[i] = append(f.settings[i], fmt.Sprint("firn.registry.listener=127.0.0.1:", port))
	}
	f.replace(l, f.today, 1, 2, 3)
	l.awaitLevel(feature.Lowest)
	l.expectNewestLevel()
	l.raise()
	for id := 1; id <= len(f.nodes); id++ {
		one := connect(t, f.address(id))
		one.awaitLevel(newestLevel)
		one.client.Close()
	}

	for _, one := range []struct {
		name  string
		check func(*upgraded)
	}{
		{"undo of records", (*upgraded).checkUndoOfRecords},
		{"undo of a topic", (*upgraded).checkUndoOfTopic},
		{"packing", (*upgraded).checkPacking},
		{"table and erasure", (*upgraded).checkTableAndErasure},
		{"schema registry", (*upgraded).checkRegistry},
		{"share group", (*upgraded).checkShareGroup},
		{"read replica", (*upgraded).checkReadReplica},
		{"link from the upgraded cluster", (*upgraded).checkLinkAsSource},
		{"link from the last release", (*upgraded).checkLinkAsTarget},
	} {
		t.Run(one.name, func(t *testing.T) {
			u := &upgraded{user: connect(t, f.address(1)), fleet: f, oldObjects: oldObjects}
			defer u.client.Close()
			one.check(u)
		})
		l.goesOn()
	}
	l.end()
}

// expectNewestLevel fails when a level is added, so that its feature gets a check here.
func (u *user) expectNewestLevel() {
	u.t.Helper()
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = "test", "1"
	response, err := request.RequestWith(u.t.Context(), u.client)
	must(u.t, err)
	if !slices.ContainsFunc(response.SupportedFeatures, func(f kmsg.ApiVersionsResponseSupportedFeature) bool {
		return f.Name == feature.Name && f.MaxVersion == newestLevel
	}) {
		u.t.Fatalf("the newest level is not %d: %+v", newestLevel, response.SupportedFeatures)
	}
}

// writeOldTopic writes uncompressed records with old timestamps, so that an undo has the longest time limit.
func (l *load) writeOldTopic(topic string) {
	l.t.Helper()
	settings := settingsOf(historyTopic)
	settings["firn.remote.pack"] = new("false")
	_, err := l.admin.CreateTopic(l.t.Context(), 1, 3, settings, topic)
	must(l.t, err)
	producer := l.clientOf([]string{l.broker}, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.UnknownTopicRetries(-1))
	defer producer.Close()
	var records []*kgo.Record
	for offset, value := range oldValues(topic) {
		at := historyBegins.Add(time.Duration(offset/oldSegmentRecords) * segmentStep)
		records = append(records, &kgo.Record{Topic: topic, Key: []byte(oldKey(offset)), Value: []byte(value), Timestamp: at})
	}
	for segment := range slices.Chunk(records, oldSegmentRecords) {
		must(l.t, producer.ProduceSync(l.t.Context(), segment...).FirstErr())
	}
}

func (f *fleet) bucket() string { return filepath.Join(f.root, "bucket") }

// segmentObjects lists the keys of the segment objects in the bucket.
func (f *fleet) segmentObjects() (keys []string) {
	paths, err := filepath.Glob(filepath.Join(f.bucket(), "*", "*", "*", "seg", "*.seg"))
	must(f.t, err)
	for _, path := range paths {
		keys = append(keys, strings.TrimPrefix(path, f.bucket()+"/"))
	}
	return keys
}

// firn runs a command of this tree against the user's broker, and returns its standard output.
func (u *upgraded) firn(stdin, line string) string {
	u.t.Helper()
	return u.command(u.fleet.today, stdin, line)
}

func (u *user) command(binary, stdin, line string) string {
	u.t.Helper()
	ctx, cancel := context.WithTimeout(u.t.Context(), 2*patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, append(strings.Fields(line), "-b", u.broker)...)
	cmd.Env = append(cmd.Environ(), "FIRN_PROFILE=none")
	var stderr bytes.Buffer
	cmd.Stdin, cmd.Stderr = strings.NewReader(stdin), &stderr
	out, err := cmd.Output()
	if err != nil {
		u.t.Fatalf("%s %s: %v\n%s%s", binary, line, err, out, &stderr)
	}
	return string(out)
}

// remoteSegments lists the remote segments of a topic, and counts those that the last release has written.
func (u *upgraded) remoteSegments(topic string) (entries []view.TierEntry, old int) {
	u.t.Helper()
	var listed view.TierObjects
	must(u.t, json.Unmarshal([]byte(u.firn("", "tier ls -f json "+topic)), &listed))
	for _, entry := range listed.Entries {
		if slices.Contains(u.oldObjects, entry.Key) {
			old++
		}
	}
	return listed.Entries, old
}

// expectOldObjects checks that a topic is still served from the objects of the last release.
func (u *upgraded) expectOldObjects(topic string) {
	u.t.Helper()
	if entries, old := u.remoteSegments(topic); old < oldSegments-1 {
		u.t.Fatalf("%s has only %d objects of the last release: %+v", topic, old, entries)
	}
}

// startNode starts a single node beside the cluster, and returns a user of it.
func (u *upgraded) startNode(binary string, settings ...string) *upgraded {
	u.t.Helper()
	node, err := launch.Firn{
		Binary: binary, Dir: u.t.TempDir(), CPU: launch.AnyCPU, Settings: slices.Concat(smallNode, settings),
	}.Start(u.t.Context())
	must(u.t, err)
	other := &upgraded{user: connect(u.t, node.Address), fleet: u.fleet}
	u.t.Cleanup(func() {
		other.client.Close()
		node.Kill()
		if u.t.Failed() {
			u.t.Logf("the single node:\n%s", node.Tail())
		}
	})
	return other
}
