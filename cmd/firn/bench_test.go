package main

import (
	"bytes"
	"context"
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/testing/golden"
)

// figures are what no two runs have the same.
var figures = regexp.MustCompile(`(?m)^( +"(?:firn_version|topic|p50|p90|p99|p99_9|max|mean|first_record_ms|seconds|` +
	`megabytes_per_second|records_per_second)": |^ +"127.0.0.1:)("[^"]*"|[0-9.e-]+)`)

func testBenchJSON(t *testing.T, s shell) {
	s.ok(t, "", "topic create filled -p 3")
	s.ok(t, strings.Repeat("0123456789\n", 300), "produce filled --partitioner round-robin")
	for name, line := range map[string]string{
		"bench_produce.golden": "bench produce -n 500 --warm-up 0s -s 200 -p 3 --keys 10 --seed 9 --linger 1ms -z lz4 -f json",
		"bench_open.golden":    "bench produce -n 50 -d 1h --warm-up 1ms --rate 20kB -s 20 --acks 1 --in-flight 2 --clients 2 -f json",
		"bench_e2e.golden":     "bench e2e -n 150 --warm-up 100ms --rate 500 -p 2 --clients 3 --linger 0s --batch-size 4k -f json",
		"bench_consume.golden": "bench consume filled --clients 2 -o -90: -p 1,2 --fetch-partition-bytes 2k -f json",
	} {
		got := s.ok(t, "", line)
		for _, zero := range []string{`"seconds": 0,`, `"megabytes_per_second": 0,`, "\"first_record_ms\": 0\n"} {
			if strings.Contains(got, zero) {
				t.Errorf("firn %s prints %s", line, zero)
			}
		}
		golden.Check(t, "testdata/"+name, figures.ReplaceAllString(got, "${1}…"))
	}
}

func testBenchText(t *testing.T, s shell) {
	s.ok(t, "", "topic create read")
	s.ok(t, "a\nb\n", "produce read")
	for line, want := range map[string]string{
		"bench produce -n 300 --warm-up 0s": `^records of 1024 B, 1 partition, 1 client, acks all, compression none, ` +
			`batches of 1048588 B or 5 ms, unlimited rate\nproduced 300 records \(300.0 KiB\) in \d+\.\d\d s: ` +
			`\d+ records/s, \d+\.\d\d MB/s\nMS +P50 +P90 +P99 +P99.9 +MAX\n` +
			`call to acknowledged \(closed loop\)( +\d+\.\d{3}){5}\n$`,
		"bench produce -n 30 --rate 1k --warm-up 0s": `, 1000 records/s due \(1.02 MB/s\)\nproduced 30 records (.|\n)*\n` +
			`due to acknowledged( +\d+\.\d{3}){5}\ndue to sent( +\d+\.\d{3}){5}\n$`,
		"bench e2e -n 30 --warm-up 0s": `\nreceived 30 records .*\n30 acknowledged, 0 lost, 0 duplicates\nMS .*\n` +
			`due to received .*\ndue to acknowledged .*\ndue to sent .*\n$`,
		"bench consume read": `^1 partition of read from start, 1 client, fetches of up to 50.0 MiB, 1.0 MiB per partition\n` +
			`consumed 2 records \(2 B\) in .*\nfirst record after \d+\.\d{3} ms\n$`,
	} {
		if got := s.ok(t, "", line); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("firn %s prints\n%s", line, got)
		}
	}
}

// benchTopics are the topics there are that bench has made.
func benchTopics(t *testing.T, s shell) []string {
	t.Helper()
	return regexp.MustCompile(`firn-bench-[0-9a-f]{8} +\d+`).FindAllString(s.ok(t, "", "topic list"), -1)
}

func testBenchTopics(t *testing.T, s shell) {
	s.ok(t, "", "bench produce -n 1 --warm-up 0s")
	s.ok(t, "", "bench e2e -n 1 --warm-up 0s")
	s.fails(t, "", "bench produce -n 1 -r 3")                            // there is nothing to remove
	s.fails(t, "", "bench produce -n 1 -s 2k -c max.message.bytes=1000") // there is
	if got := benchTopics(t, s); len(got) != 0 {
		t.Errorf("left are %q", got)
	}
	s.ok(t, "", "bench produce -n 1 --warm-up 0s -p 7 --keep -c retention.ms=12345")
	got := benchTopics(t, s)
	if len(got) != 1 || !strings.HasSuffix(got[0], " 7") {
		t.Fatalf("kept are %q", got)
	}
	name, _, _ := strings.Cut(got[0], " ")
	if settings := settingsOf(t, s, name); settings["retention.ms"] != "12345" {
		t.Errorf("its settings are %v", settings)
	}
	s.ok(t, "", "topic delete "+name)
}

func testBenchConsume(t *testing.T, s shell) {
	s.ok(t, "", "topic create long -p 2")
	s.ok(t, "", "bench produce long -n 5000 -s 100 --warm-up 0s")
	s.ok(t, "", "topic create none")
	for line, want := range map[string]int64{
		"long": 5000, "long --clients 9": 5000, "long -n 700 --clients 2": 700, "long -d 1h": 5000, "long -d 1ns": 0,
		"none": 0, "long --isolation read_committed -o start:+100": 200,
	} {
		var got struct {
			Settings struct{ Clients int }
			Results  struct{ Records, Bytes int64 }
		}
		if err := json.Unmarshal([]byte(s.ok(t, "", "bench consume -f json "+line)), &got); err != nil {
			t.Fatal(err)
		}
		if got.Results.Records != want || got.Results.Bytes != 100*want || got.Settings.Clients > 2 {
			t.Errorf("bench consume %s: %+v", line, got)
		}
	}
}

func testBenchShared(t *testing.T, s shell) {
	s.ok(t, "", "topic create shared -p 2")
	s.ok(t, "others'\n", "produce shared")
	var got struct {
		Results struct{ Records, Acknowledged, Lost, Duplicates int64 }
	}
	line := "bench e2e shared -n 40 --rate 1k --warm-up 10ms -f json"
	for range 2 {
		if err := json.Unmarshal([]byte(s.ok(t, "", line)), &got); err != nil {
			t.Fatal(err)
		}
		if r := got.Results; r.Records != 40 || r.Acknowledged != 40 || r.Lost != 0 || r.Duplicates != 0 {
			t.Errorf("%+v", r)
		}
	}
	if n := strings.Count(s.ok(t, "", "consume shared"), `{"run":"`); n != 2*(40+10) {
		t.Errorf("%d records are in the topic, those of the warm-up among them", n)
	}
}

func testBenchFailures(t *testing.T, s shell) {
	s.ok(t, "", "topic create narrow -c max.message.bytes=1000")
	s.ok(t, "", "topic create keyed -c cleanup.policy=compact")
	for line, want := range map[string]string{
		"bench produce missing":                           "UNKNOWN_TOPIC_OR_PARTITION",
		"bench consume missing":                           "UNKNOWN_TOPIC_OR_PARTITION",
		"bench consume narrow -p 4":                       "has no partition 4",
		"bench produce narrow -s 2k":                      "--record-size 2048: MESSAGE_TOO_LARGE: it has 2048 bytes, and the topic accepts",
		"bench produce narrow -s 600 --batch-size 600":    "--record-size 600: it has 600 bytes, but --batch-size is 600",
		"bench produce narrow -s 600 --buffer-memory 512": "--record-size 600: it has 600 bytes, but --buffer-memory is 512",
		"bench produce keyed -n 10 --warm-up 0s":          "10 records failed, first error: INVALID_RECORD",
		"bench e2e keyed -n 10 --warm-up 0s":              "10 records failed, first error: INVALID_RECORD",
		"bench produce -c nonsense=1":                     "INVALID_CONFIG",
	} {
		if got := s.fails(t, "", line); !strings.Contains(got, want) || strings.Count(got, "\n") != 1 {
			t.Errorf("firn %s: %q, want %q", line, got, want)
		}
	}
	got := firn(t, "", s.args("bench produce keyed -n 10 --warm-up 0s")...)
	if !strings.Contains(got.out, "produced 0 records (0 B) in 0.00 s: 0 records/s, 0.00 MB/s, 10 failed\n") {
		t.Errorf("the report is\n%s", got.out)
	}
}

// testBenchInterrupt interrupts once the first record has arrived.
func testBenchInterrupt(t *testing.T, s shell) {
	for _, command := range []string{"produce", "e2e"} {
		topic := "interrupted-" + command
		s.ok(t, "", "topic create "+topic)
		ctx, interrupt := context.WithCancel(t.Context())
		var out, errs bytes.Buffer
		ended := make(chan int, 1)
		line := "bench " + command + " " + topic + " --rate 100 --warm-up 0s -d 1h --linger 0s -f json"
		go func() {
			ended <- run(ctx, s.args(line), streams{in: strings.NewReader(""), out: &out, err: &errs})
		}()
		client, err := kgo.NewClient(kgo.SeedBrokers(s.broker), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(time.Second/4))
		if err != nil {
			t.Fatal(err)
		}
		client.PollFetches(t.Context())
		client.Close()
		interrupt()
		status := <-ended
		var got struct {
			Results struct{ Records, Unknown, Unsent int64 }
		}
		if err := json.Unmarshal(out.Bytes(), &got); err != nil {
			t.Fatal(err)
		}
		if r := got.Results; status != cli.ExitFailed || errs.String() != "firn: interrupted\n" || r.Records == 0 || r.Unknown != 0 ||
			r.Unsent != 0 {
			t.Errorf("%s: status %d, error %q, %+v", command, status, errs.String(), r)
		}
	}
}
