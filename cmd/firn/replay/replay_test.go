package replay

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/consume"
	"github.com/firnlog/firn/cmd/firn/export"
	"github.com/firnlog/firn/cmd/firn/importer"
	"github.com/firnlog/firn/cmd/firn/produce"
	"github.com/firnlog/firn/cmd/firn/schemas"
	"github.com/firnlog/firn/cmd/firn/topic"
	"github.com/firnlog/firn/firntest"
	"github.com/firnlog/firn/internal/query/records"
)

const someTime = 1_700_000_000_000

// site is a broker, and a user who runs commands on it.
type site struct {
	*testing.T
	node  *firn.Node
	stdin string
}

func newSite(t *testing.T, settings ...string) *site {
	return &site{T: t, node: firntest.Start(t, append(settings, "firn.log.flush.policy=os")...)}
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) run(ctx context.Context, line string) (out, said string, status int) {
	var stdout, stderr bytes.Buffer
	root := &cobra.Command{Use: "firn", SilenceErrors: true, SilenceUsage: true}
	root.AddCommand(Command(), topic.Command(), consume.Command(), produce.Command(), schemas.Command(),
		export.Command(), importer.Command())
	if !strings.Contains(line, "--no-broker") {
		line += " -b " + s.node.Addr()
	}
	root.SetArgs(strings.Fields(line))
	root.SetFlagErrorFunc(cli.UsageError)
	root.SetIn(strings.NewReader(s.stdin))
	root.SetOut(&stdout)
	root.SetErr(&stderr)
	err := root.ExecuteContext(ctx)
	return stdout.String(), stdout.String() + stderr.String() + cli.ErrorLine(ctx, err), cli.ExitStatus(err)
}

// firn runs a command that must exit with a status and say some things. It returns the standard output.
func (s *site) firn(line string, status int, says ...string) string {
	s.Helper()
	out, said, got := s.run(s.Context(), line)
	if got != status || slices.ContainsFunc(says, func(text string) bool { return !strings.Contains(said, text) }) {
		s.Fatalf("firn %s: status %d, want %d and %q:\n%.2000s", line, got, status, says, said)
	}
	return out
}

func (s *site) client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(s.node.Addr()), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	s.must(err)
	s.Cleanup(client.Close)
	return client
}

func (s *site) write(all ...*kgo.Record) {
	s.Helper()
	s.must(s.client(kgo.DefaultProduceTopic("t")).ProduceSync(s.Context(), all...).FirstErr())
}

// read returns the committed records of a topic by partition, in order.
func (s *site) read(topic string) map[string][]string {
	s.Helper()
	found := map[string][]string{}
	for line := range strings.Lines(s.firn("consume "+topic+` --isolation read_committed -Z -f %p|%d|%k|%v|%h{%k=%v;}\n`, 0)) {
		partition, rest, _ := strings.Cut(line, "|")
		found[partition] = append(found[partition], rest)
	}
	return found
}

func (s *site) has(topic string, want map[string][]string) {
	s.Helper()
	if got := s.read(topic); len(got)+len(want) > 0 && !reflect.DeepEqual(got, want) {
		s.Fatalf("%s has\n%.1000s\nwant\n%.1000s", topic, fmt.Sprint(got), fmt.Sprint(want))
	}
}

func (s *site) await(what string, holds func() bool) {
	s.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(); <-time.After(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.Fatalf("timed out waiting for %s", what)
		}
	}
}

// interrupt runs a slow replay until it has sent a record to the topic u of a target.
func (s *site) interrupt(line string, target *site) (result replayed) {
	s.Helper()
	ctx, cancel := context.WithCancel(s.Context())
	defer cancel()
	ended := make(chan string, 1)
	go func() {
		out, _, _ := s.run(ctx, line+" --rate 1B -f json")
		ended <- out
	}()
	s.await("a record", func() bool {
		out, _, _ := target.run(ctx, "consume u")
		return out != "" || len(ended) > 0
	})
	cancel()
	s.must(json.Unmarshal([]byte(<-ended), &result))
	if result.Done || result.Records != 1 {
		s.Fatalf("the interrupted replay reports %+v", result)
	}
	return result
}

func numbered(count, partitions int) (all []*kgo.Record) {
	for n := range count {
		all = append(all, &kgo.Record{Partition: int32(n % partitions), Key: fmt.Append(nil, n%7), Value: fmt.Appendf(nil, "%0200d", n)})
	}
	return all
}

func TestReplayCopiesCommittedRecordsOnce(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t -p 6 -c retention.ms=-1", 0)
	s.write(append(numbered(9000, 6), &kgo.Record{Timestamp: time.UnixMilli(-1)}, &kgo.Record{Key: []byte{}, Value: []byte{}},
		&kgo.Record{Timestamp: time.UnixMilli(5), Headers: []kgo.RecordHeader{{Key: "a"}, {Key: "a", Value: []byte("b")}}})...)
	producer := s.client(kgo.TransactionalID("x"))
	for _, outcome := range []string{"aborted", "committed", "open"} {
		s.must(producer.BeginTransaction())
		s.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte(outcome)}).FirstErr())
		if outcome != "open" {
			s.must(producer.EndTransaction(t.Context(), outcome == "committed"))
		}
	}
	s.firn("replay t --to u --create --dry-run", 0, "would replay 9004 records")
	s.firn("replay t --to u", 1, "--create")
	s.firn("replay t --to u --create", 0, "replayed 9004 records", "open transaction")
	want := s.read("t")
	s.write(numbered(6, 6)...)
	s.firn("replay t --to u --rate 5", 0, "replayed 0 records", "9004 in earlier runs", "--id")
	s.has("u", want)
	s.firn("replay t --to u --id again", 0, "replayed 9009 records")
}

func TestReplaySelectsByTimestampAndKey(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t -c retention.ms=-1", 0)
	for i, minute := range []int{-1, 0, 115, 59, 60, -600, 30} {
		s.write(&kgo.Record{Key: []byte("4711"[:3+i%2]), Timestamp: time.Date(2020, 1, 1, 14, minute, 0, 0, time.UTC)})
	}
	all := s.read("t")["0"]
	s.firn("replay t --to u --create --since 2020-01-01T14:00Z --until 1h", 0)
	s.firn("replay t --to u --since 2020-01-01T15:00:00+01:00 --until 2020-01-01T15:00Z", 0, "already done")
	s.has("u", map[string][]string{"0": {all[1], all[3], all[6]}})
	s.firn("replay t --to v --create --key 471 --since 2020-01-01T14:00Z", 0)
	s.has("v", map[string][]string{"0": {all[2], all[4], all[6]}})
}

func TestReplayChecksTheTargetBeforeTheFirstWrite(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t -p 2 -c retention.ms=-1", 0)
	s.write(append(numbered(5000, 2), &kgo.Record{Partition: 1, Timestamp: time.Now().AddDate(0, 0, -10)})...)
	for i, c := range []struct{ topic, says, helps string }{
		{"-p 2", "retention.ms=-1", "--force"},
		{"-p 2", "retention.ms=-1", "--new-timestamps"},
		{"-p 1 -c retention.ms=-1", "has 1 partition", "--repartition"},
		{"-p 3 -c retention.ms=-1", "has 3 partitions", "--keep-partitions"},
		{"-p 2 -c retention.ms=-1 -c retention.bytes=400000", "retention.bytes=-1", "--force"},
		{"-p 2 -c message.timestamp.type=LogAppendTime", "CreateTime", "--new-timestamps"},
		{"-p 2 -c cleanup.policy=compact", "no key", "--filter-key ^"},
	} {
		to := fmt.Sprint("u", i)
		s.firn("topic create "+to+" "+c.topic, 0)
		s.firn("replay t --to "+to, 1, c.says, strings.Fields(c.helps)[0])
		s.has(to, nil)
		s.firn("replay t --to "+to+" "+c.helps, 0, "replayed 500")
	}
	s.firn("replay t --to t", 1, "the source itself")
	for _, flags := range []string{"", "--to u --rate 5k", "--to u --rate -1", "--to u -c a=b", "--to u --since x",
		"--to u --to-command-config x", "--to u --repartition --keep-partitions", "--to u0 --since -1h --until 2020-01-01"} {
		s.firn("replay t "+flags, 2)
	}
	s.stdin = `{"value":"v","timestamp":1357035300000}`
	s.firn("produce u0 -f json", 1, "topic u0 can delete a record of 2013-01-01", "--force")
}

func TestReplayComparesSchemaIDs(t *testing.T) {
	const registry = "firn.registry.listener=127.0.0.1:0"
	s, other := newSite(t, registry), newSite(t, registry)
	t.Chdir(t.TempDir())
	add := func(to *site, kind string) {
		s.must(os.WriteFile("s.avsc", []byte(`"`+kind+`"`), 0o644))
		to.firn("schema add "+kind+" s.avsc", 0)
	}
	add(s, "long")
	add(s, "int")
	add(other, "long")
	s.firn("topic create t", 0)
	s.write(slices.Concat([]*kgo.Record{{Key: []byte{0, 0, 0, 0, 1, 84}}}, numbered(2000, 1), []*kgo.Record{{Value: []byte{0, 0, 0, 0, 2, 2}}})...)
	line := "replay t --to t --create --to-brokers " + other.node.Addr()
	s.firn(line, 1, "schema id 2 is unknown at the target", "--ignore-schemas")
	add(other, "string")
	s.firn(line, 1, "schema id 2 stands for another schema")
	other.has("t", nil)
	s.firn(line+" --key 42 --decode", 0, "replayed 1 record ")
	s.firn(line+" --ignore-schemas", 0, "replayed 2002 records")
	s.firn("replay t --to u --create", 0, "replayed 2002 records")
}

func TestReplayPlanAndNameAreThoseOfTheGoldenFile(t *testing.T) {
	flags := Command().Flags()
	window, err := records.ParseWindow("2026-12-29T14:00Z", "1h", "5m", time.Time{})
	if err != nil || flags.Parse(strings.Fields("--to u --since 2026-12-29T14:00Z --key k -p 2,1 --filter-header a --id x")) != nil {
		t.Fatal("invalid flags", err)
	}
	want := plan{Version: 1, Window: window, Repartition: 4, NoBroker: true, Missing: 2, Spans: []span{{1, 10, 15, 1 << 60, 3}}}
	golden, _ := os.ReadFile("testdata/plan-v1.golden")
	if got := nameOf(flags, []string{"t"}, "t", [16]byte{1}, [16]byte{2}) + "\n" + want.encode() + "\n"; got != string(golden) {
		t.Errorf("the format has changed:\n%s", got)
	}
	if got, err := parsePlan(want.encode()); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the plan is read as %+v: %v", got, err)
	}
}

func TestReplayRateCountsRecordsOrBytes(t *testing.T) {
	all := slices.Repeat([]kgo.Record{{Value: make([]byte, 512)}}, 100)
	for text, want := range map[string][2]int64{"500": {50, 50}, "3/s": {1, 1}, "10KiB/s": {2, 1024}, "1B": {1, 512}} {
		var rate rateFlag
		err := rate.Set(text)
		if count, cost := rate.step(all, 1<<20); err != nil || [2]int64{int64(count), cost} != want {
			t.Errorf("--rate %s sends %d records at a cost of %d: %v", text, count, cost, err)
		}
	}
}
