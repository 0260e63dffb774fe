//go:build integration || release

package upgrade

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/feature"
)

// The commits of some releases.
const (
	release02 = "765d2a5"
	release03 = "49a8531e"
	release04 = "1f846b96"
	release05 = "15841790"
	release06 = "32b577a4"
	release07 = "3c97c202"
	release08 = "b0b93ae9c"
)

// How the node that made an archive has ended.
const (
	stopped = "stopped"
	killed  = "killed"
	// ofThree were the nodes of a cluster, which were all killed. Each has a folder named after its id.
	ofThree = "cluster"
)

// patience is for what takes a second or two on a quiet machine.
const patience = 2 * time.Minute

func archiveOf(commit, end string) string {
	return filepath.Join("testdata", commit+"-"+end+".tar.gz")
}

// smallNode is what the archives are made with, and opened: little on disk, and nothing that ends for its age, which
// grows from release to release.
var smallNode = []string{
	"firn.log.dirs.reserve.bytes=0", "offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=2",
	"offsets.retention.minutes=2147483647", "transactional.id.expiration.ms=2147483647",
	"producer.id.expiration.ms=2147483647", "log.retention.check.interval.ms=200",
	"transaction.abort.timed.out.transaction.cleanup.interval.ms=100", "log.cleaner.enable=false",
}

// Data of older releases and transactions, compaction, tiered storage, restore: it reaches feature.Lowest without a
// command, and has the same records. The tiered topics are restored from the bucket as the release has left it, and
// after the upgrade.
//
//suite:gate
func TestWhatReleasesHaveStoredOpens(t *testing.T) {
	archives, err := filepath.Glob(archiveOf("*", "*"))
	if err != nil || len(archives) < 2 {
		t.Fatalf("archives %v, %v", archives, err)
	}
	for _, archive := range archives {
		name := strings.TrimSuffix(filepath.Base(archive), ".tar.gz")
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			untouched, dir := t.TempDir(), t.TempDir()
			must(t, errors.Join(unpack(archive, untouched), unpack(archive, dir)))
			restored := restoreFrom(t, untouched)
			restored.expectUploaded()
			restored.send(historyTopic, "of the restored cluster")
			restored.stop()

			if strings.HasSuffix(name, ofThree) {
				testClusterUpgrade(t, dir)
			} else {
				testUpgrade(t, dir)
			}
			restored = restoreFrom(t, dir)
			restored.expectUploaded()
			restored.expectOffset()
		})
	}
}

func storedTopicNames() []string { return []string{plainTopic, historyTopic, latestTopic, ledgerTopic} }

// testUpgrade opens a directory, reads and adds to it, and opens it once more.
func testUpgrade(t *testing.T, dir string) {
	node := start(t, dir)
	node.expectArchived()
	node.expectRetryIsDeduplicated()
	for _, topic := range storedTopicNames() {
		node.send(topic, "of today")
	}
	node.stop()

	node = start(t, dir)
	node.expectArchived("of today")
	node.stop()
}

// expectArchived checks the level and the content of an archive, with the values that each topic has got since.
func (u *user) expectArchived(added ...string) {
	u.t.Helper()
	u.expectLevel(feature.Lowest)
	for _, topic := range storedTopicNames() {
		u.expect(topic, append(recordsOf(topic), added...))
	}
	u.expectState()
}

func (u *user) expectRetryIsDeduplicated() {
	u.t.Helper()
	if offset, err := sendRetried(u.t.Context(), u.broker); err != nil || offset != int64(2*len(codecs)) {
		u.t.Errorf("a batch that is sent again is stored at %d, %v, not where it was", offset, err)
	}
}

// restoreFrom restores the bucket of an unpacked archive onto a single node, and starts it.
func restoreFrom(t *testing.T, dir string) *node {
	t.Helper()
	bucket, restored := "firn.object.store=file://"+filepath.ToSlash(filepath.Join(dir, "bucket")), t.TempDir()
	_, err := firn.Restore(t.Context(), config(t, restored, bucket), firn.Dependencies{}, firn.RestoreOptions{})
	must(t, err)
	n := start(t, restored, bucket)
	n.expectLevel(feature.Lowest)
	return n
}

// expectUploaded checks the tiered topics up to their last segments, which may not have reached the bucket.
func (u *user) expectUploaded() {
	u.t.Helper()
	for topic, last := range map[string]int{historyTopic: 1, latestTopic: latestKeys} {
		want := recordsOf(topic)[:len(recordsOf(topic))-last]
		if got := u.read(topic, len(want)); !slices.Equal(got[:len(want)], want) {
			u.t.Errorf("%s is restored as\n%q, not\n%q", topic, got, want)
		}
	}
}

// user is a client of a node, whatever release that is of.
type user struct {
	t      *testing.T
	broker string
	client *kgo.Client
	admin  *kadm.Client
}

func connect(t *testing.T, broker string) *user {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(broker))
	if err != nil {
		t.Fatal(err)
	}
	return &user{t: t, broker: broker, client: client, admin: kadm.NewClient(client)}
}

// node is one of this build, with a client.
type node struct {
	*firn.Node
	*user
}

func config(t *testing.T, dir string, settings ...string) firn.Config {
	t.Helper()
	set := slices.Concat(smallNode, []string{
		"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0",
	}, settings)
	cfg, err := firn.LoadConfig(firn.Sources{DataDir: dir, Set: set})
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func start(t *testing.T, dir string, settings ...string) *node {
	t.Helper()
	logger := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	running, err := firn.Start(t.Context(), config(t, dir, settings...), firn.Dependencies{Logger: logger})
	if err != nil {
		t.Fatal(err)
	}
	n := &node{Node: running, user: connect(t, running.Addr())}
	t.Cleanup(n.stop) // for a test that fails; a second stop does nothing
	return n
}

func (n *node) stop() {
	n.client.Close()
	if err := n.Stop(context.Background()); err != nil {
		n.t.Error(err)
	}
}

func (u *user) expect(topic string, want []string) {
	u.t.Helper()
	if got := u.read(topic, len(want)); !slices.Equal(got, want) {
		u.t.Errorf("%s has\n%q, not\n%q", topic, got, want)
	}
}

// read reads a topic from its begin until there are at least so many committed records.
func (u *user) read(topic string, atLeast int) []string {
	u.t.Helper()
	ctx, cancel := context.WithTimeout(u.t.Context(), time.Minute)
	defer cancel()
	reader, err := kgo.NewClient(kgo.SeedBrokers(u.broker), kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		u.t.Fatal(err)
	}
	defer reader.Close()
	var got []string
	for len(got) < atLeast {
		fetches := reader.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			u.t.Fatalf("%s after %d of %d records: %v", topic, len(got), atLeast, err)
		}
		fetches.EachRecord(func(record *kgo.Record) { got = append(got, string(record.Value)) })
	}
	return got
}

func (u *user) send(topic, value string) {
	u.t.Helper()
	record := &kgo.Record{Topic: topic, Key: []byte(value), Value: []byte(value)}
	if err := u.client.ProduceSync(u.t.Context(), record).FirstErr(); err != nil {
		u.t.Fatal(err)
	}
}

func (u *user) await(what string, holds func(context.Context) bool) {
	u.t.Helper()
	ctx, cancel := context.WithTimeout(u.t.Context(), patience)
	defer cancel()
	for !holds(ctx) {
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			u.t.Fatalf("not within %v: %s", patience, what)
		}
	}
}

// raise raises the cluster to the newest feature level.
func (u *user) raise() {
	u.t.Helper()
	u.await("the newest level is accepted", u.tryRaise)
	u.awaitLevel(newestLevel)
}

func (u *user) tryRaise(ctx context.Context) bool {
	request := kmsg.NewPtrUpdateFeaturesRequest()
	request.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{
		{Feature: feature.Name, MaxVersionLevel: newestLevel, UpgradeType: 1},
	}
	response, err := request.RequestWith(ctx, u.client)
	return err == nil && response.ErrorCode == 0
}

// expectState looks at what is not in the topics: committed offsets, settings.
func (u *user) expectState() {
	u.t.Helper()
	u.expectOffset()
	topics, err := u.admin.DescribeTopicConfigs(u.t.Context(), plainTopic)
	if err != nil || value(topics, "max.message.bytes") != "123456" {
		u.t.Errorf("max.message.bytes is %q, %v", value(topics, "max.message.bytes"), err)
	}
	if got := value(topics, "retention.bytes"); got != "987654321" {
		u.t.Errorf("what was altered for all brokers is %q", got)
	}
}

func (u *user) expectOffset() {
	u.t.Helper()
	offsets, err := u.admin.FetchOffsets(u.t.Context(), groupID)
	if err != nil {
		u.t.Fatal(err)
	}
	if got, _ := offsets.Lookup(historyTopic, 0); got.At != committedOffset || got.Metadata != "a note" {
		u.t.Errorf("the committed offset is %+v", got)
	}
}

func value(resources kadm.ResourceConfigs, name string) string {
	for _, resource := range resources {
		for _, config := range resource.Configs {
			if config.Key == name {
				return config.MaybeValue()
			}
		}
	}
	return ""
}

// unpack writes the files of an archive into a folder.
func unpack(name, dir string) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	compressed, err := gzip.NewReader(file)
	if err != nil {
		return err
	}
	for archive := tar.NewReader(compressed); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		place := filepath.Join(dir, filepath.FromSlash(header.Name))
		if header.Typeflag == tar.TypeDir {
			err = os.MkdirAll(place, 0o755)
		} else {
			err = writeFile(place, archive)
		}
		if err != nil {
			return err
		}
	}
}

func writeFile(name string, from io.Reader) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	file, err := os.Create(name)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, from)
	return errors.Join(err, file.Close())
}
