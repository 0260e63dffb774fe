package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	node "github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	windowEpoch = 1_600_000_000_000
	hourMs      = 3_600_000
)

// windowRig is a node with the topic "t" of one partition.
type windowRig struct {
	bucketShell
	t                    *testing.T
	plain, transactional *kgo.Client
	admin                *kadm.Client
	keys                 int
}

func newWindowRig(t *testing.T, topicFlags string, settings ...string) *windowRig {
	r := &windowRig{t: t, bucketShell: bucketShell{folder: t.TempDir()}}
	r.start(r.sources(settings...))
	r.ok(t, "", "topic create t -p 1 -c remote.storage.enable=true -c retention.ms=-1 -c local.retention.ms=1 "+topicFlags)
	return r
}

func (r *windowRig) sources(settings ...string) node.Sources {
	return node.Sources{DataDir: r.t.TempDir(), Set: append(settings, "listeners=PLAINTEXT://127.0.0.1:0",
		"firn.http.listener=127.0.0.1:0", "firn.object.store="+r.store(), "firn.backup.interval.ms=0", "firn.tier.merge.bytes=0",
		"log.retention.check.interval.ms=100", "firn.tier.checkpoint.interval.ms=1000", "log.cleaner.backoff.ms=50")}
}

func (r *windowRig) start(sources node.Sources) {
	running := runNode(r.t, sources)
	r.broker, r.http = running.Addr(), running.HTTPAddr()
	connect := func(option kgo.Opt) *kgo.Client {
		client, err := kgo.NewClient(kgo.SeedBrokers(r.broker), kgo.DefaultProduceTopic("t"), kgo.ManualFlushing(), option)
		r.must(err)
		r.t.Cleanup(client.Close)
		return client
	}
	r.plain, r.transactional = connect(kgo.ClientID("plain")), connect(kgo.TransactionalID("writer"))
	r.admin = kadm.NewClient(r.plain)
}

func (r *windowRig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// batch produces one batch. Every fifth record has the same key.
func (r *windowRig) batch(client *kgo.Client, timestamps ...int64) {
	var first kgo.FirstErrPromise
	for _, ms := range timestamps {
		r.keys++
		key := fmt.Append(nil, r.keys*min(r.keys%5, 1))
		client.Produce(r.t.Context(), &kgo.Record{Key: key, Value: make([]byte, 200), Timestamp: time.UnixMilli(ms)}, first.Promise())
	}
	r.must(client.Flush(r.t.Context()))
	r.must(first.Err())
}

func (r *windowRig) transaction(end kgo.TransactionEndTry, timestamps ...int64) {
	r.must(r.transactional.BeginTransaction())
	r.batch(r.transactional, timestamps...)
	r.must(r.transactional.EndTransaction(r.t.Context(), end))
	r.await("the marker", func() bool {
		return r.offset(r.admin.ListCommittedOffsets(r.t.Context(), "t")) == r.offset(r.admin.ListEndOffsets(r.t.Context(), "t"))
	})
}

func (r *windowRig) offset(listed kadm.ListedOffsets, err error) int64 {
	r.must(err)
	r.must(listed.Error())
	return listed["t"][0].Offset
}

func (r *windowRig) await(what string, done func() bool) {
	r.t.Helper()
	for deadline := time.Now().Add(time.Minute); !done(); <-time.After(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			r.t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// evict waits until only the bucket has the log, and returns its end offset. New records then stay local.
func (r *windowRig) evict() int64 {
	end := r.offset(r.admin.ListEndOffsets(r.t.Context(), "t"))
	r.ok(r.t, "", "topic alter t -c local.retention.ms=1 -c firn.remote.roll.ms=1000")
	r.await("the upload", func() bool { return r.offset(r.admin.ListLocalLogStartOffsets(r.t.Context(), "t")) == end })
	r.ok(r.t, "", "topic alter t -c local.retention.ms=-2 -c firn.remote.roll.ms=-1")
	return end
}

// tails verifies all segment objects, which includes their time bounds, and returns them by file.
func (r *windowRig) tails() map[string]*segment.Tail {
	files, err := filepath.Glob(r.folder + "/*/*/0/seg/*.seg")
	r.must(err)
	tails := map[string]*segment.Tail{}
	for _, file := range files {
		data, err := os.ReadFile(file)
		r.must(err)
		tails[file], err = segment.Verify(r.t.Context(), bytes.NewReader(data), int64(len(data)))
		r.must(err)
	}
	return tails
}

// stamped is a record in the JSON of `firn consume`.
type stamped struct{ Offset, Timestamp int64 }

func decodeLines[T any](r *windowRig, lines string) (all []T) {
	for line := range strings.Lines(lines) {
		all = append(all, *new(T))
		r.must(json.Unmarshal([]byte(line), &all[len(all)-1]))
	}
	return all
}

func (r *windowRig) consume(flags string) []stamped {
	return decodeLines[stamped](r, r.ok(r.t, "", "consume t -f json --isolation read_committed "+flags))
}

func (r *windowRig) get(path string) string { return r.call(http.MethodGet, path, "") }

func (r *windowRig) call(method, path, content string) string {
	request, err := http.NewRequestWithContext(r.t.Context(), method, "http://"+r.http+view.PathMessages+path,
		strings.NewReader(content))
	r.must(err)
	request.Header.Set("Content-Type", "application/json")
	request.Close = true
	response, err := (&http.Client{Timeout: time.Minute}).Do(request)
	r.must(err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		r.t.Fatalf("%s: %s, %v", path, body, err)
	}
	return string(body)
}

// search follows the cursors of the console's search to its end.
func (r *windowRig) search(query string) (found []stamped) {
	for last := (view.MessagesUpdate{}); last.End != view.EndDone; {
		for _, last = range decodeLines[view.MessagesUpdate](r, r.get("/t?limit=20&"+query+"&cursor="+last.Cursor)) {
			for _, message := range last.Messages {
				found = append(found, stamped{message.Offset, message.Timestamp})
			}
		}
		if last.Error != "" {
			r.t.Fatalf("%s: %s", query, last.Error)
		}
	}
	return found
}

// checkWindow compares what every reader selects with a full scan. An extreme time stands for an open side.
func (r *windowRig) checkWindow(all []stamped, since, until int64, lateness string) (selected int) {
	flags, query := "", "isolation=read_committed&max_lateness="+lateness
	for name, ms := range map[string]int64{"since": since, "until": until} {
		if text := time.UnixMilli(ms).UTC().Format(time.RFC3339Nano); ms != math.MinInt64 && ms != math.MaxInt64 {
			flags, query = flags+" --"+name+" "+text, query+"&window_"+name+"="+text
		}
	}
	if lateness != "" {
		flags += " --max-lateness " + lateness
	}
	want := slices.DeleteFunc(slices.Clone(all), func(s stamped) bool {
		return s.Timestamp == -1 || s.Timestamp < since || s.Timestamp >= until
	})
	backwards := r.search(query)
	slices.Reverse(backwards)
	for reader, got := range map[string][]stamped{
		"consume": r.consume(flags), "consume --from-bucket": r.consume("--from-bucket --http " + r.http + flags),
		"search": r.search("start=oldest&" + query), "search backwards": backwards,
		"download": decodeLines[stamped](r, r.get("/t/download?"+query)),
	} {
		if !slices.Equal(got, want) {
			r.t.Fatalf("%s%s:\n got %v\nwant %v", reader, flags, got, want)
		}
	}
	for _, source := range []string{"--from-brokers", "--from-bucket"} {
		var exported struct{ Rows int }
		r.must(json.Unmarshal([]byte(r.ok(r.t, "", "export t -f json --to "+r.t.TempDir()+" "+source+flags)), &exported))
		if exported.Rows != len(want) {
			r.t.Fatalf("export %s%s: %d rows, want %d", source, flags, exported.Rows, len(want))
		}
	}
	return len(want)
}

// disorder produces one batch for each hour, with skewed, late, backfilled and missing timestamps.
func (r *windowRig) disorder(random *rand.Rand, from, to int64) {
	for hour := from; hour < to; hour++ {
		base := windowEpoch + hour*hourMs
		if hour%7 == 6 {
			base = windowEpoch + random.Int64N(hour)*hourMs
		}
		timestamps := []int64{base, base + random.Int64N(hourMs), base + random.Int64N(hourMs), base + hourMs - 1}
		odd := []int64{-1, -hour * hourMs, base + 9*hourMs, base - random.Int64N(20*hourMs), base - 12*hourMs}
		if hour%2 == 0 {
			timestamps[1+random.IntN(3)] = odd[int(hour)%len(odd)]
		}
		if hour%5 == 3 {
			r.transaction(hour%3 == 0, timestamps...)
		} else {
			r.batch(r.plain, timestamps...)
		}
	}
}

// shortSegments rolls a segment every few batches, whatever their timestamps are.
const shortSegments = "-c segment.index.bytes=24 -c index.interval.bytes=0 -c segment.ms=9000000000000"

func TestWindowFlagsAndIsolation(t *testing.T) {
	t.Parallel()
	r := newWindowRig(t, "")
	r.transaction(kgo.TryCommit, windowEpoch, windowEpoch+1)
	r.transaction(kgo.TryAbort, windowEpoch+2)
	r.batch(r.plain, windowEpoch+3)
	resume := " --from-bucket --http " + r.http + " --resume " + filepath.Join(t.TempDir(), "position")
	r.ok(t, "", "consume t --since 2020-01-01"+resume)
	for _, test := range []struct {
		flags     string
		status    int
		out, says string
	}{
		{"--from-beginning", 0, "124", ""},
		{"--isolation read_uncommitted", 0, "1234", ""},
		{"--key 4", 0, "4", ""},
		{"--key .", 0, "", ""},
		{"--key=", 0, "", ""},
		{"--key 4 --until 2021-01-01 --max-lateness 1m", 0, "4", ""}, // the markers are later than that
		{"--key 4 --since 20261229", 0, "4", "use 2026-12-29"},
		{"-o @2019-12-29T14:00:1h", 0, "", "--since and --until select exactly"},
		{"--from-beginning -o 2", 2, "", "another start"},
		{"--since=", 2, "", "--since is empty"},
		{"--since -1h --group g", 2, "", "omit --group"},
		{"--until -1h --share g", 2, "", "mutually exclusive"},
		{resume, 1, "", "was written with --since 2020-01-01T00:00:00Z"},
	} {
		got := firn(t, "", r.args("consume t -f %k "+test.flags)...)
		if got.status != test.status || got.out != test.out || strings.Count(got.err, test.says) != 1 {
			t.Errorf("%s: %+v, want %+v", test.flags, got, test)
		}
	}
	for topic, test := range map[string]struct{ query, want string }{
		"committed": {"", "124"}, "everything": {"?isolation=read_uncommitted", "1234"},
		"window": {fmt.Sprint("?window_since=", windowEpoch+1), "24"},
	} {
		r.ok(t, "", "topic create -p 1 "+topic)
		r.call(http.MethodPost, "/t/replay"+test.query, `{"to":"`+topic+`"}`)
		if got := r.ok(t, "", "consume -f %k "+topic); got != test.want {
			t.Errorf("the replay%s has copied %q, want %q", test.query, got, test.want)
		}
	}
}
