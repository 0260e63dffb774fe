//go:build integration

package importer

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/firntest"
)

// site is a user whose broker can be restored from its bucket.
type site struct {
	*user
	settings []string
	node     *firn.Node
	client   *kgo.Client
	admin    *kadm.Client
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(s.node.Addr()), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	s.must(err)
	s.Cleanup(client.Close)
	return client
}

func (s *site) use(node *firn.Node) {
	s.node = node
	s.Setenv("FIRN_BROKERS", node.Addr())
	s.client = s.connect()
	s.admin = kadm.NewClient(s.client)
}

func (u *user) await(what string, holds func() bool) {
	u.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(); <-time.After(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			u.Fatalf("timed out waiting for %s", what)
		}
	}
}

// upload has the first partitions of a topic uploaded, by a record that is more than segment.ms ahead.
func (s *site) upload(topic string, partitions int32) {
	var rolls []*kgo.Record
	for partition := range partitions {
		rolls = append(rolls, &kgo.Record{Topic: topic, Partition: partition, Key: []byte("roll"), Timestamp: time.Now().Add(30 * time.Minute)})
	}
	s.must(s.client.ProduceSync(s.Context(), rolls...).FirstErr())
	s.await("the upload of "+topic, func() bool {
		listed, _ := s.admin.ListLatestRemoteOffsets(s.Context(), topic)
		for _, roll := range rolls {
			if last, found := listed.Lookup(topic, roll.Partition); !found || last.Offset != roll.Offset-1 {
				return false
			}
		}
		return true
	})
}

// imports runs an import of one file, and returns its group.
func (s *site) imports(line string) string {
	var done imported
	s.must(json.Unmarshal([]byte(s.firn("import "+line+" -f json", 0)), &done))
	return done.Files[0].Group
}

// importsAsBefore imports a file, and returns the group for a version 1 position. The file has no position then.
func (s *site) importsAsBefore(topic, name string) string {
	_, err := s.admin.DeleteGroup(s.Context(), s.imports(topic+" "+name))
	s.must(err)
	return s.oldGroup(topic, name)
}

func (s *site) oldGroup(topic, name string) string {
	topics, err := s.admin.ListTopics(s.Context(), topic)
	s.must(err)
	return oldGroup(s.T, name, target{name: topic, id: topics[topic].ID}, "")
}

func (s *site) setPosition(group, topic, metadata string) {
	s.must(s.admin.CommitAllOffsets(s.Context(), group, kadm.Offsets{topic: {0: {Topic: topic, At: 2, LeaderEpoch: -1, Metadata: metadata}}}))
}

// importAborted leaves a position whose last record was aborted, as after the loss of its commit marker.
func (s *site) importAborted(topic string) {
	group, producer := s.importsAsBefore(topic, "a"), s.connect(kgo.TransactionalID("x"))
	s.must(producer.BeginTransaction())
	s.must(producer.ProduceSync(s.Context(), &kgo.Record{Topic: topic}).FirstErr())
	s.must(producer.EndTransaction(s.Context(), kgo.TryAbort))
	s.await("the marker", func() bool {
		listed, _ := s.admin.ListCommittedOffsets(s.Context(), topic)
		return listed[topic][0].Offset == 5
	})
	s.setPosition(group, topic, position{Records: 3, Marked: 3, Done: true}.metadata(marks{0: {end: 4}})[0])
	s.upload(topic, 1)
}

// importAroundUpload imports the files first and second into one page. Only the records of first are uploaded.
func (s *site) importAroundUpload(topic string) (group string) {
	save(s.T, "first", `{"n":1}`)
	save(s.T, "second", "["+strings.Repeat(`{"n":2},`, 300_000))
	s.firn("import "+topic+" first second", 1, "second: ")
	s.upload(topic, 1)
	save(s.T, "second", "["+strings.Repeat(`{"n":2},`, 300_000)+`{"n":3}]`)
	return s.imports(topic + " first second")
}

func (s *site) restore() {
	cfg, err := firn.LoadConfig(firn.Sources{DataDir: s.TempDir(), Set: append(s.settings,
		"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0", "firn.log.dirs.reserve.bytes=0",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1")})
	s.must(err)
	deps := firn.Dependencies{Logger: slog.New(slog.DiscardHandler)}
	s.must(s.admin.CommitAllOffsets(s.Context(), "last-commit", kadm.Offsets{"tail": {0: {Topic: "tail", At: 99, LeaderEpoch: -1}}}))
	s.await("a checkpoint", func() bool {
		report, _ := firn.Restore(s.Context(), cfg, deps, firn.RestoreOptions{DryRun: true})
		text, _ := json.Marshal(report)
		return strings.Contains(string(text), "last-commit") // as an offset that moves back
	})
	s.must(s.node.Stop(s.Context())) // it uploads no active segment
	_, err = firn.Restore(s.Context(), cfg, deps, firn.RestoreOptions{RewindGroups: true})
	s.must(err)
	node, err := firn.Start(s.Context(), cfg, deps)
	s.must(err)
	s.Cleanup(func() { node.Stop(context.Background()) })
	s.use(node)
}

// Import and restore, unclean election: a file whose rows are all lost is sent again. If some are lost, the command
// fails. Retention and compaction are no loss.
func TestAnImportNeverReportsRowsThatARestoreHasLost(t *testing.T) {
	t.Chdir(t.TempDir())
	s := &site{user: &user{T: t}, settings: []string{
		"firn.object.store=file://" + t.TempDir(), "firn.tier.checkpoint.interval.ms=1000", "log.cleaner.backoff.ms=50",
		"firn.backup.interval.ms=0", // a restore loses the active segments
	}}
	s.use(firntest.Start(t, s.settings...))
	const a, b, partitions = `{"k":"a","n":1}` + "\n" + `{"k":"a","n":2}` + "\n", `{"k":"a","n":3}` + "\n", pageMarks + 1
	var wide strings.Builder
	for partition := range partitions {
		fmt.Fprintf(&wide, `{"p":%d}`+"\n", partition)
	}
	save(t, "a", a)
	save(t, "b", b)
	save(t, "wide", wide.String())
	for _, topic := range []string{
		"tail", "empty", "pages", "torn", "deleted", "old", "aborted", fmt.Sprint("wide -p ", partitions),
		"compacted -c cleanup.policy=compact -c min.cleanable.dirty.ratio=0",
	} {
		s.firn("topic create "+topic+" -c remote.storage.enable=true -c segment.ms=60000", 0)
	}

	s.imports("tail a")
	s.upload("tail", 1)
	s.imports("tail b")
	s.imports("empty a")
	for n := range pageFiles + 2 {
		save(t, fmt.Sprint("many/", n), fmt.Sprintf(`{"n":%d}`, n))
		if n == pageFiles-1 {
			s.imports("pages many")
			s.upload("pages", 1)
		}
	}
	s.imports("pages many")
	tornGroup := s.importAroundUpload("torn")
	wideGroup := s.imports("wide wide --partition p")
	s.upload("wide", partitions-1)
	s.imports("deleted a")
	s.upload("deleted", 1)
	s.imports("compacted a --key k")
	s.imports("compacted b --key k")
	s.upload("compacted", 1)

	old := s.importsAsBefore("old", "a")
	s.setPosition(old, "old", `{"version":1,"records":4,"done":true}`)
	s.firn("import old a", 1, "have sent 4, but it has only 3 offsets")
	s.setPosition(old, "old", `{"version":1,"records":2,"done":true}`)
	s.firn("import old a", 0, "already imported")
	s.upload("old", 1)

	s.importAborted("aborted")

	s.restore()
	s.stdin = strings.Repeat("{}\n", 5)
	s.firn("import tail -", 0)
	s.firn("import tail a b", 0, "a: this content is already imported", "b: the topic has lost all 1 records", "imported 1 record", "2 in earlier")
	s.firn("import tail a b", 0, "imported 0 records", "3 in earlier runs")
	s.has("tail", "%v", a+s.stdin+b)

	s.firn("import empty a", 0, "imported 2 records")
	s.has("empty", "%v", a)

	s.firn("import pages many", 0, "many/60, many/61: the topic has lost all 2 records", "imported 2 records", "60 in earlier")
	s.firn("import torn first second", 1, "first, second: the topic has lost committed", "`firn group delete "+tornGroup+"`")

	for range 2 {
		s.firn("import wide wide --partition p", 1, fmt.Sprint("partition ", partitions-1, " no longer has"), "firn group delete "+wideGroup)
	}
	_, err := s.admin.DeleteGroup(t.Context(), wideGroup)
	s.must(err)
	s.firn("import wide wide --partition p --allow-duplicates", 0, fmt.Sprint("imported ", partitions, " records"))
	s.firn("import wide wide --partition p", 0, "already imported")

	s.firn("import old a", 1, "may have lost rows", "earlier release")
	s.firn("import aborted a", 1, "the transaction at offset 3 of partition 0 was aborted")

	s.firn("import deleted a", 0, "already imported")
	deleted, err := s.admin.DeleteRecords(t.Context(), kadm.Offsets{"deleted": {0: {Topic: "deleted", At: 3}}})
	s.must(err)
	s.must(deleted.Error())
	s.firn("import deleted a", 0, "already imported")
	s.await("compaction", func() bool { return s.firn("consume compacted -o :end", 0) == b })
	s.firn("import compacted a b --key k", 0, "imported 0 records", "3 in earlier runs")
}

func TestALeaderBelowTheEpochOfAMarkIsNoLossUnlessTheTopicWasRecreated(t *testing.T) {
	t.Chdir(t.TempDir())
	s := &site{user: &user{T: t}}
	s.use(firntest.Start(t))
	save(t, "a", "{}\n")
	s.firn("topic create t", 0)
	later := marks{0: {first: 10, end: 12, epoch: 5}}
	s.setPosition(s.importsAsBefore("t", "a"), "t", position{Records: 2, Marked: 2, Done: true}.metadata(later)[0])
	s.firn("import t a --timeout 1s", 1, "compare the position with the log")
	s.has("t", "%v", "{}\n")

	topics, err := s.admin.ListTopics(t.Context(), "t")
	s.must(err)
	client := &cli.Session{Client: s.client, Admin: s.admin, Ctx: t.Context()}
	p := &producer{connection: &connection{client: client}, topic: "t", topicID: topics["t"].ID}
	l := &ledger{marks: later, sent: []mark{later[0]}}
	if _, err := p.newAudit().findLoss(l, 1); !kerr.IsRetriable(err) {
		t.Errorf("the comparison is not repeated: %v", err)
	}
	if err := p.markSent([]*ledger{l}); !kerr.IsRetriable(err) {
		t.Errorf("a leader that lacks the records gives the marks %v: %v", l.nextMarks, err)
	}
	p.topicID[0]++
	if found, err := p.newAudit().findLoss(l, 1); err != nil || !found.whole {
		t.Errorf("in a recreated topic the loss is %+v: %v", found, err)
	}
}

func TestLossAdviceKeepsTheLayout(t *testing.T) {
	t.Chdir(t.TempDir())
	s := &site{user: &user{T: t}, settings: []string{
		"firn.object.store=file://" + t.TempDir(), "firn.tier.checkpoint.interval.ms=1000", "firn.backup.interval.ms=0",
	}}
	s.use(firntest.Start(t, s.settings...))
	s.firn("topic create tail -p 2 -c remote.storage.enable=true -c segment.ms=60000", 0)
	for partition := range 2 {
		save(t, fmt.Sprintf("d/o+%d+0000000000.json", partition), `{"n":1}`+"\n")
		save(t, fmt.Sprintf("d/o+%d+0000000000.keys.json", partition), `{"id":1}`+"\n")
	}
	group := s.imports("tail d")
	s.upload("tail", 1)
	s.restore()
	s.firn("import tail d", 1, "`firn group delete "+group+"` and repeat this command with --layout connect --allow-duplicates")
	_, err := s.admin.DeleteGroup(s.Context(), group)
	s.must(err)
	if result := s.result("tail d --layout connect --allow-duplicates", 0); result.Records != 2 {
		t.Errorf("layout %s, %d records, want connect and 2", result.Layout, result.Records)
	}
}
