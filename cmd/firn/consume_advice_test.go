package main

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/httpapi"
)

func TestReadersShowOnlyCommittedRecordsAndNameAnOpenTransaction(t *testing.T) {
	t.Parallel()
	r := newWindowRig(t, "")
	r.transaction(kgo.TryCommit, windowEpoch, windowEpoch+1) // offsets 0 and 1
	r.transaction(kgo.TryAbort, windowEpoch+2)               // offset 3
	r.batch(r.plain, windowEpoch+3)
	r.must(httpapi.Client{Address: r.http}.Ask(t.Context(), http.MethodPost, view.PathHistory+"/t/seal", nil, &view.Done{}))
	bucket := " --from-bucket --http " + r.http
	waitRemote(t, r.http, "t", 6)
	r.must(r.transactional.BeginTransaction())
	r.batch(r.transactional, windowEpoch+4) // offset 6
	r.batch(r.plain, windowEpoch+5)
	const held = "an open transaction holds back the records of t partition 0 from offset 6"
	for line, want := range map[string]struct {
		out   string
		notes int
	}{
		"-f %k": {"124", 1}, "-f %k --group g": {"124", 1}, "-f %k" + bucket: {"124", 1}, "--count": {"3\n", 1},
		"-f %k -o 7": {"", 1}, "-f %k -o :6": {"124", 0}, "-f %k -o :4" + bucket: {"12", 0},
		"-f %k --isolation read_uncommitted": {"123406", 0},
	} {
		got := firn(t, "", r.args("consume t "+line)...)
		if got.status != 0 || got.out != want.out || strings.Count(got.err, held) != want.notes ||
			strings.Contains(got.err, "does not exist") {
			t.Errorf("%s: %+v, want %+v", line, got, want)
		}
	}
	if got := firn(t, "", r.args("export t --timeout 0 --to "+t.TempDir()+" --http "+r.http)...); !strings.Contains(got.err, held) {
		t.Errorf("an export: %+v", got)
	}
	for query, want := range map[string]int{"": 3, "?isolation=read_uncommitted": 6} {
		found := r.get("/t" + query)
		if strings.Count(found, `"offset":`) != want || strings.Contains(found, "records from offset 6") != (query == "") {
			t.Errorf("the search%s finds %s", query, found)
		}
		if got := strings.Count(r.get("/t/download"+query), "\n"); got != want {
			t.Errorf("the download%s has %d records", query, got)
		}
		for _, offset := range []string{"3", "6"} {
			path := view.PathMessages + "/t/0/" + offset + query
			err := httpapi.Client{Address: r.http}.Ask(t.Context(), http.MethodGet, path, nil, &view.Message{})
			if (err != nil) != (query == "") {
				t.Errorf("%s: %v", path, err)
			}
		}
	}
}

func TestProduceRefusesRecordsThatRetentionWouldDelete(t *testing.T) {
	t.Parallel()
	var s shell
	s.broker, _ = startNode(t)
	s.ok(t, "", "topic create week")
	s.ok(t, "", "topic create stamped -c message.timestamp.type=LogAppendTime")
	old := fmt.Sprintf(`{"value":"old","timestamp":%d}`, time.Now().AddDate(0, 0, -30).UnixMilli())
	for line, input := range map[string]string{"produce week -f json": old, "produce week --timestamp -30d": "old\n"} {
		if got := s.fails(t, input, line); !strings.Contains(got, "retention.ms=-1`, or use --force") {
			t.Errorf("%s: %s", line, got)
		}
	}
	s.ok(t, "new\n", "produce week --timestamp -6d")
	s.ok(t, old, "produce week -f json --force")
	s.ok(t, old, "produce stamped -f json")
	if got := s.ok(t, "", "consume week"); got != "new\nold\n" {
		t.Errorf("the topic has %q", got)
	}
}

func TestConsumeAndExportAdviseUntilOnlyWhereItWorks(t *testing.T) {
	for line, advises := range map[string]bool{
		"consume t": true, "export t --to out": true, "consume t --group g": false, "consume t --share g": false,
		"export t --to out --every 1m": false, "export t --to out --iceberg --mode upsert": false,
	} {
		got := firn(t, "", strings.Fields(line+" --max-lateness 1m")...)
		if got.status != 2 || strings.Contains(got.err, "add --until") != advises || strings.Contains(got.err, "URL") {
			t.Errorf("%s: %+v", line, got)
		}
	}
}
