package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
)

// bucketShell runs command lines against a node and the folder that is its bucket.
type bucketShell struct {
	shell
	folder string
}

func (s bucketShell) store() string { return "file://" + s.folder }

// fromBucket runs consume over the bucket, and over the broker for the rest.
func (s bucketShell) fromBucket(t *testing.T, line string) outcome {
	t.Helper()
	return firn(t, "", append([]string{"consume", "-b", s.broker, "--http", s.http, "--from-bucket=" + s.store()},
		strings.Fields(line)...)...)
}

// withoutBroker runs it with nobody asked.
func (s bucketShell) withoutBroker(t *testing.T, line string) outcome {
	t.Helper()
	return firn(t, "", append([]string{"consume", "--no-broker", "--from-bucket=" + s.store()}, strings.Fields(line)...)...)
}

const (
	// historyEnd is where the history of each partition of topic "history" ends in the bucket.
	historyEnd    = 24
	historyLogEnd = 32
	// historyBegin is the time of the first record: past the markers' times, which are now, so that only rounds roll.
	historyBegin = 4_000_000_000_000
	roundMs      = 3_600_000
)

// writeHistory fills topic "history": two partitions, a transaction that is committed and one that is aborted in each
// round, codecs, headers, nulls, and times an hour apart between rounds. Each round is a segment.
func (s bucketShell) writeHistory(t *testing.T) {
	t.Helper()
	s.ok(t, "", "topic create local -c remote.storage.enable=false")
	s.ok(t, "", "topic create history -p 2 -c remote.storage.enable=true -c segment.ms=1000 -c retention.ms=-1 "+
		"-c message.timestamp.after.max.ms=9223372036854775807")
	codecs := []kgo.CompressionCodec{kgo.NoCompression(), kgo.ZstdCompression(), kgo.GzipCompression(), kgo.Lz4Compression()}
	for round, codec := range codecs {
		client, err := kgo.NewClient(kgo.SeedBrokers(s.broker), kgo.TransactionalID("writer"), kgo.ProducerBatchCompression(codec),
			kgo.RecordPartitioner(kgo.ManualPartitioner()))
		if err != nil {
			t.Fatal(err)
		}
		for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
			var records []*kgo.Record
			for partition := range int32(2) {
				for i := range 3 {
					record := &kgo.Record{Topic: "history", Partition: partition, Key: fmt.Appendf(nil, "k%d", i),
						Value:     fmt.Appendf(nil, "round %d record %d committed %t %s", round, i, bool(end), strings.Repeat("x", 100*i)),
						Timestamp: time.UnixMilli(historyBegin + int64(round)*roundMs + int64(i)),
						Headers:   []kgo.RecordHeader{{Key: "h", Value: []byte{byte(round)}}}}
					if i == 1 {
						record.Value = nil
					}
					records = append(records, record)
				}
			}
			if err := client.BeginTransaction(); err != nil {
				t.Fatal(err)
			}
			if err := client.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
				t.Fatal(err)
			}
			if err := client.EndTransaction(t.Context(), end); err != nil {
				t.Fatal(err)
			}
		}
		client.Close()
	}
	waitRemote(t, s.http, "history", 2*historyEnd)
}

// waitRemote waits until so many offsets of a topic are in the bucket.
func waitRemote(t *testing.T, http, topic string, offsets int64) {
	t.Helper()
	server, deadline := cli.HTTPFlag{Address: http}, time.Now().Add(30*time.Second)
	for remote := int64(0); remote < offsets; {
		if time.Now().After(deadline) {
			t.Fatalf("%d offsets of %s are in the bucket after 30 s, not %d", remote, topic, offsets)
		}
		var status view.TierStatus
		if err := server.Get(t.Context(), view.PathTier, &status); err != nil {
			t.Fatal(err)
		}
		remote = 0
		for _, p := range status.Partitions {
			if p.Topic == topic {
				remote += p.End - p.Start
			}
		}
	}
}

func testBucketEquals(t *testing.T, s bucketShell) {
	for _, flags := range []string{
		"", " --isolation read_uncommitted", " --print-control-records", " --isolation read_uncommitted --print-control-records",
		" --meta-only", " -f %t/%p/%o/%k/%v/%d/%h{%k=%v;}/%e/%x/%y/%a{compression}/%a{timestamp-type}/%i\\n",
	} {
		if !strings.Contains(flags, "-f ") {
			flags += " -f json"
		}
		var want strings.Builder
		for partition := range 2 {
			want.WriteString(s.ok(t, "", fmt.Sprintf("consume history -p %d -o :%d%s", partition, historyEnd, flags)))
		}
		whole := s.fromBucket(t, "history"+flags)
		if all := s.ok(t, "", "consume history"+flags); sortedLines(renumbered(whole.out)+"\n") != sortedLines(renumbered(all)+"\n") ||
			whole.status != 0 || whole.err != "" {
			t.Errorf("%s: status %d, error %q, printed\n%s\nwant\n%s", flags, whole.status, whole.err, whole.out, all)
		}
		flags += fmt.Sprint(" -o :", historyEnd, " -b ", s.broker)
		got := s.fromBucket(t, "history"+flags)
		if got.status != 0 || renumbered(got.out) != renumbered(want.String()) || got.out == "" {
			t.Errorf("%s: status %d, error %q, printed\n%s\nwant\n%s", flags, got.status, got.err, got.out, want.String())
		}
		alone := firn(t, "", append([]string{"consume", "history", "--http", s.http, "--from-bucket"}, strings.Fields(flags)...)...)
		if alone.out != got.out {
			t.Errorf("%s: by the broker's store: status %d, error %q, printed\n%s", flags, alone.status, alone.err, alone.out)
		}
		apart := firn(t, "", append([]string{"consume", "history", "--http", s.http, "--from-bucket", s.store()},
			strings.Fields(flags)...)...)
		if apart.out != got.out {
			t.Errorf("%s: with the URL apart: status %d, error %q", flags, apart.status, apart.err)
		}
	}
}

// renumbered leaves the count of records out, which begins anew with each command.
func renumbered(lines string) string {
	kept := make([]string, 0, 64)
	for line := range strings.Lines(lines) {
		if cut := strings.LastIndexByte(line, '/'); cut >= 0 {
			line = line[:cut]
		}
		kept = append(kept, line)
	}
	return strings.Join(kept, "\n")
}

func testBucketRanges(t *testing.T, s bucketShell) {
	at := func(round, ms int64) string { return cli.Decimal(historyBegin + round*roundMs + ms) }
	for _, offsets := range []string{
		"start:20", "5:10", "+3:20", "3:+2", "7:8", "20:10000", "11:11", "47", "end", "26:30", ":-2", "-5",
		"@" + at(1, 0) + ":@" + at(2, 0), "@" + at(1, 0) + ":1h", "@:" + at(1, 2), "@" + at(0, 2) + ":" + at(2, 1),
		"@1000:" + at(1, 0), "@" + at(2, 0), "@" + at(3, 1),
	} {
		offsets = strings.ReplaceAll(offsets, ":@", ":")
		want := s.ok(t, "", "consume history -p 1 -f %o:%v\\n -o "+offsets)
		got := s.fromBucket(t, "history -p 1 -f %o:%v\\n -o "+offsets)
		if got.status != 0 || got.out != want {
			t.Errorf("-o %s: status %d, error %q, printed\n%s\nwant\n%s", offsets, got.status, got.err, got.out, want)
		}
	}
	if got := s.withoutBroker(t, "history -p 1 -o -5 --isolation read_uncommitted -f %o,"); got.out != "17,18,20,21,22," {
		t.Errorf("the last five records are %q; %q", got.out, got.err)
	}
	if got := s.withoutBroker(t, "history -p 1 -o -4 -f %o,"); got.out != "10,16,17,18," {
		t.Errorf("the last four committed records are %q; %q", got.out, got.err)
	}
}

func testBucketOldTimes(t *testing.T, s bucketShell) {
	s.ok(t, "", "topic create old -c remote.storage.enable=true -c segment.bytes=1048576 -c retention.ms=-1")
	s.ok(t, oldRecords, "produce old -f json")
	// Two that do not fit into one segment seal the first.
	s.ok(t, strings.Repeat(strings.Repeat("x", 600<<10)+"\n", 2), "produce old --sync --timestamp 2013-01-31")
	waitRemote(t, s.http, "old", 5)
	for offset, want := range oldRanges() {
		if got := s.fromBucket(t, "old --filter-value ^19 -f %v\\x20 -o "+offset); got.status != 0 || got.out != want {
			t.Errorf("-o %s: status %d, error %q, printed %q, want %q", offset, got.status, got.err, got.out, want)
		}
	}
}

func testBucketPrinting(t *testing.T, s bucketShell) {
	for line, want := range map[string]string{
		"-n 4 -f %p:%o,":                                 "0:0,0:1,0:2,0:8,",
		"-p 1 -f %o, --filter-key ^k2$":                  "2,10,18,26,",
		"-p 1 -f %o, --filter-value committed.true -n 2": "0,2,",
		"-p 0 -o 1:3 -Z -f %v|":                          "NULL|round 0 record 2 committed true " + strings.Repeat("x", 200) + "|",
		"-p 1 -o 22:24 --isolation read_uncommitted --print-control-records -f %o,": "22,23,",
	} {
		if got := s.fromBucket(t, "history "+line); got.status != 0 || got.out != want {
			t.Errorf("%s: status %d, error %q, printed %q, want %q", line, got.status, got.err, got.out, want)
		}
	}
}

func testBucketWithoutBroker(t *testing.T, s bucketShell) {
	cluster := ""
	for _, entry := range s.entries(t, "") {
		cluster = entry
	}
	want := s.fromBucket(t, fmt.Sprint("history -f json -o :", historyEnd)).out
	for _, flags := range []string{"", " --cluster " + cluster} {
		got := s.withoutBroker(t, "history -f json"+flags)
		if got.status != 0 || got.out != want || !strings.Contains(got.err, "only the grace period") ||
			strings.Count(got.err, "\n") != 1 {
			t.Errorf("%q: status %d, said %q, printed\n%s", flags, got.status, got.err, got.out)
		}
	}
}

// entries are the names in a folder of the bucket.
func (s bucketShell) entries(t *testing.T, folder string) (names []string) {
	t.Helper()
	listed, err := os.ReadDir(filepath.Join(s.folder, folder))
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range listed {
		if entry.Name()[0] != '.' {
			names = append(names, entry.Name())
		}
	}
	return names
}

func testBucketResume(t *testing.T, s bucketShell) {
	whole := s.fromBucket(t, "history -f json").out
	file := filepath.Join(t.TempDir(), "marks.json")
	var printed strings.Builder
	for _, flags := range []string{" -n 5", " -n 1", " -p 1 -n 4", " -p 1 -n 6", "", "", " -p 0"} {
		got := s.fromBucket(t, "history -f json --resume "+file+flags)
		if got.status != 0 {
			t.Fatalf("%q: status %d, error %q", flags, got.status, got.err)
		}
		printed.WriteString(got.out)
	}
	if sortedLines(printed.String()) != sortedLines(whole) {
		t.Errorf("all runs printed\n%s\nwant\n%s", printed.String(), whole)
	}
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var marks struct {
		Topic   string          `json:"topic"`
		TopicID string          `json:"topic_id"`
		Next    map[int32]int64 `json:"next"`
	}
	if err := json.Unmarshal(data, &marks); err != nil || marks.Topic != "history" || len(marks.Next) != 2 ||
		marks.Next[0] != historyLogEnd || marks.Next[1] != historyLogEnd {
		t.Errorf("the file says %s, %v", data, err)
	}
	other := strings.Replace(string(data), marks.TopicID[:4], "AAAA", 1)
	for content, want := range map[string]string{other: "belongs to topic history", "{": "--resume", "{}": "names no topic"} {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		got := s.fromBucket(t, "history --resume "+file)
		left, err := os.ReadFile(file)
		if got.status != cli.ExitFailed || !strings.Contains(got.err, want) || got.out != "" || string(left) != content || err != nil {
			t.Errorf("%s: status %d, error %q, left %s", content, got.status, got.err, left)
		}
	}
}

func sortedLines(text string) string {
	lines := map[string]string{}
	for line := range strings.Lines(text) {
		lines[line] += line
	}
	var all strings.Builder
	for _, line := range cli.SortedKeys(lines) {
		all.WriteString(lines[line])
	}
	return all.String()
}

// breaking is an output that takes so many writes, and then does what is said.
type breaking struct {
	bytes.Buffer
	writes int
	then   func() error
}

func (b *breaking) Write(data []byte) (int, error) {
	b.writes--
	if b.writes < 0 {
		if err := b.then(); err != nil {
			return 0, err
		}
	}
	return b.Buffer.Write(data)
}

func testBucketInterrupt(t *testing.T, s bucketShell) {
	whole := s.fromBucket(t, "history -f json").out
	for name, want := range map[string]string{"interrupt": "interrupted", "broken": "write: no room"} {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		out, errs := &breaking{writes: 2}, &bytes.Buffer{}
		out.then = func() error {
			if name == "broken" {
				return errors.New("no room")
			}
			cancel()
			return nil
		}
		file := filepath.Join(t.TempDir(), "marks.json")
		status := run(ctx, []string{"consume", "history", "-f", "json", "--from-bucket=" + s.store(), "--http", s.http,
			"-b", s.broker, "--resume", file}, streams{in: strings.NewReader(""), out: out, err: errs})
		if status != cli.ExitFailed || !strings.Contains(errs.String(), want) {
			t.Errorf("%s: status %d, error %q", name, status, errs)
		}
		rest := s.fromBucket(t, "history -f json --resume "+file)
		if rest.status != 0 || sortedLines(out.String()+rest.out) != sortedLines(whole) || out.Len() == 0 || rest.out == "" {
			t.Errorf("%s: status %d, error %q, printed\n%s\nand then\n%s", name, rest.status, rest.err, out, rest.out)
		}
	}
}

func testBucketFailures(t *testing.T, s bucketShell) {
	empty := "file://" + t.TempDir()
	for _, test := range []struct {
		status int
		line   string
		want   string
	}{
		{cli.ExitFailed, "missing --from-bucket", `topic "missing" does not exist`},
		{cli.ExitFailed, "local --from-bucket", "remote.storage.enable"},
		{cli.ExitFailed, "history --from-bucket -p 5", "has no partition 5"},
		{cli.ExitFailed, "history --from-bucket --lease 9999h", "lease"},
		{cli.ExitFailed, "history --from-bucket=" + empty, "another program deleted it, or the broker uses another object store"},
		{cli.ExitFailed, "history --from-bucket=" + empty + "/no", "no such file"},
		{cli.ExitFailed, "history --from-bucket --resume /dev/null/x", "--resume"},
		{cli.ExitFailed, "missing --no-broker --from-bucket=" + s.store(), "missing"},
		{cli.ExitFailed, "local --no-broker --from-bucket=" + s.store(), "the topic has no data in the bucket"},
		{cli.ExitFailed, "history --no-broker -p 5 --from-bucket=" + s.store(), "has no partition 5"},
		{cli.ExitFailed, "history --no-broker --from-bucket=" + empty, "no cluster found"},
		{cli.ExitFailed, "history --no-broker --cluster x --from-bucket=" + s.store(), "--cluster"},
		{cli.ExitUsage, "history --from-bucket=", "is empty"},
		{cli.ExitUsage, "history --no-broker", "requires --from-bucket"},
		{cli.ExitUsage, "history --resume x", "requires --from-bucket"},
		{cli.ExitUsage, "history --from-bucket --no-broker", "requires the object store"},
		{cli.ExitUsage, "history --from-bucket --cluster x", "requires --no-broker"},
		{cli.ExitUsage, "history --from-bucket=mem: --no-broker --lease 1h", "--no-broker cannot be combined"},
		{cli.ExitUsage, "history other --from-bucket", "reads one topic"},
		{cli.ExitUsage, "history --from-bucket --follow", "not in the bucket yet"},
		{cli.ExitUsage, "history --from-bucket --group g", "mutually exclusive"},
		{cli.ExitUsage, "history --from-bucket --rack r", "mutually exclusive"},
		{cli.ExitUsage, "history --from-bucket -r", "mutually exclusive"},
		{cli.ExitUsage, "history --from-bucket file:///x --no-broker -b x", "--no-broker cannot be combined"},
		{cli.ExitUsage, "history --from-bucket --lease 0s", "must be positive"},
	} {
		args := append([]string{"consume"}, strings.Fields(test.line)...)
		if test.status == cli.ExitFailed && !strings.Contains(test.line, "--no-broker") {
			args = append(args, "--http", s.http, "-b", s.broker)
		}
		got := firn(t, "", args...)
		said := strings.Split(strings.TrimSpace(got.err), "\n")
		if got.status != test.status || !strings.Contains(said[len(said)-1], test.want) || got.out != "" {
			t.Errorf("consume %s: status %d, error %q, printed %q; want %d, %q", test.line, got.status, got.err, got.out,
				test.status, test.want)
		}
	}
	got := firn(t, "", "consume", "history", "--from-bucket", "--http", closedPort(t))
	if got.status != cli.ExitFailed || !strings.Contains(got.err, "use --http HOST:PORT") {
		t.Errorf("without a broker: status %d, error %q", got.status, got.err)
	}
}

func testCheckpointDump(t *testing.T, s bucketShell) {
	s.ok(t, "", "consume history --group loaders")
	cluster := s.entries(t, "")[0]
	found := map[string]bool{}
	for deadline := time.Now().Add(20 * time.Second); !found["commit"]; {
		if time.Now().After(deadline) {
			t.Fatalf("dumped %v", found)
		}
		got := firn(t, "", "log", "dump", s.store()+"/"+cluster+"/meta/", "-f", "json")
		if got.status != 0 {
			continue // a checkpoint that is deleted meanwhile
		}
		for line := range strings.Lines(got.out) {
			var item struct{ Type string }
			if err := json.Unmarshal([]byte(line), &item); err != nil {
				t.Fatal(err)
			}
			found[item.Type] = true
		}
	}
	for _, wanted := range []string{"checkpoint", "shard", "contents", "topic", "partition", "segment", "group", "commit"} {
		if !found[wanted] {
			t.Errorf("no %s was dumped: %v", wanted, found)
		}
	}
}

func testPins(t *testing.T, s bucketShell) {
	server := cli.HTTPFlag{Address: s.http}
	var pin view.Pin
	request := view.PinRequest{Topic: "history", Partitions: []view.PinRange{{Partition: 1}}}
	if err := server.Send(t.Context(), view.PathPins, request, &pin); err != nil {
		t.Fatal(err)
	}
	listed := firn(t, "", "tier", "pins", "--http", s.http)
	if want := pin.ID + " history 1 5h59m"; listed.status != 0 || !strings.Contains(squeeze(listed.out), want) {
		t.Errorf("status %d, error %q, printed\n%s", listed.status, listed.err, listed.out)
	}
	ended := firn(t, "", "tier", "pins", "--end", pin.ID, "--http", s.http)
	if ended.status != 0 || !strings.Contains(ended.out, pin.ID) {
		t.Errorf("status %d, error %q, printed\n%s", ended.status, ended.err, ended.out)
	}
	again := firn(t, "", "tier", "pins", "--end", pin.ID, "--http", s.http)
	if again.status != cli.ExitFailed || !strings.Contains(again.err, pin.ID) {
		t.Errorf("ended twice: status %d, error %q", again.status, again.err)
	}
}
