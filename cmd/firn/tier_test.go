package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
)

// adminServer answers as firn's HTTP listener does, for one tiered topic.
func adminServer(t *testing.T) string {
	t.Helper()
	answer := func(w http.ResponseWriter, status int, document any) {
		w.WriteHeader(status)
		if err := json.NewEncoder(w).Encode(document); err != nil {
			t.Error(err)
		}
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+view.PathTier, func(w http.ResponseWriter, _ *http.Request) {
		answer(w, http.StatusOK, view.TierStatus{Partitions: []view.TierPartition{
			{Topic: "flights", Start: 0, End: 900, LocalStart: 900, LogEnd: 1000, HighWatermark: 1000, Segments: 9,
				Bytes: 5 << 20, LocalBytes: 1 << 20},
			{Topic: "flights", Partition: 1, LogStart: -1, LocalStart: -1, LogEnd: -1, LocalBytes: -1, UploadLagBytes: -1},
			{Topic: "flights", Partition: 2, Leader: 2, LogStart: -1, LocalStart: -1, LogEnd: -1, LocalBytes: -1,
				UploadLagBytes: -1},
			{Topic: "flights", Partition: 3, Leader: 2, LocalStart: 7, HighWatermark: 8, LogEnd: 9, LocalBytes: 1 << 10},
			{Topic: "other", LogEnd: 5},
		}})
	})
	mux.HandleFunc("GET "+view.PathTier+"/{topic}", func(w http.ResponseWriter, r *http.Request) {
		if topic := r.PathValue("topic"); topic != "flights" {
			answer(w, http.StatusNotFound, view.Error{Error: "there is no topic " + topic})
			return
		}
		entries := []view.TierEntry{
			{Topic: "flights", BaseOffset: 0, EndOffset: 100, LeaderEpoch: 2, Bytes: 2048, MaxTimestamp: 1357035300000,
				Key: "a.seg"},
			{Topic: "flights", Partition: 1, EndOffset: 7, MaxTimestamp: -1, Key: "b.seg"},
		}
		if r.URL.Query().Get("partition") == "1" {
			entries = entries[1:]
		}
		answer(w, http.StatusOK, view.TierObjects{Topic: "flights", Entries: entries})
	})
	asked := 0
	verification := func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("depth") == "deep" {
			answer(w, http.StatusConflict, view.Error{Error: "unknown --depth"})
			return
		}
		asked++
		answer(w, http.StatusOK, view.Verification{
			Depth: "listing", Running: r.Method == http.MethodPost, Partitions: 3, Verified: asked, Objects: 9, StartedAt: 1,
			Found:    map[string]int64{"missing": 1},
			Findings: []view.Finding{{Kind: "missing", Topic: r.URL.Query().Get("topic"), EndOffset: 5, Key: "a.seg", Detail: "gone", Advice: "Put it back."}},
		})
	}
	for _, method := range []string{"GET ", "POST ", "DELETE "} {
		mux.HandleFunc(method+view.PathVerify, verification)
	}
	mux.HandleFunc("GET "+view.PathGarbage, func(w http.ResponseWriter, _ *http.Request) {
		answer(w, http.StatusOK, view.Garbage{Grace: 4, Checkpoints: 3, Pins: 2, Due: 1})
	})
	mux.HandleFunc("POST "+view.PathGarbage, func(w http.ResponseWriter, _ *http.Request) {
		answer(w, http.StatusOK, view.Garbage{Error: "the store is away"})
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func TestTierCommands(t *testing.T) {
	address := adminServer(t)
	for _, test := range []struct {
		line, want, failed string
	}{
		{line: "tier status", want: `TOPIC PARTITION LOG START REMOTE OBJECTS BYTES LOCAL BYTES TO UPLOAD AT RISK LEADER
flights 0 0 0–900 9 5.0 MiB 900–1000 1.0 MiB 0 B - 0
flights 1 - 0–0 0 0 B offline - - - 0
flights 2 - 0–0 0 0 B on broker 2 - - - 2
flights 3 0 0–0 0 0 B 7–9 1.0 KiB 0 B - 2
other 0 0 0–0 0 0 B 0–5 0 B 0 B - 0
`},
		{line: "tier status other", want: `TOPIC PARTITION LOG START REMOTE OBJECTS BYTES LOCAL BYTES TO UPLOAD AT RISK
other 0 0 0–0 0 0 B 0–5 0 B 0 B -
`},
		{line: "tier status nope", failed: "topic nope is not tiered"},
		{line: "tier ls flights", want: `PARTITION START END EPOCH BYTES NEWEST KEY
0 0 100 2 2.0 KiB 2013-01-01T10:15:00Z a.seg
1 0 7 0 0 B - b.seg
`},
		{line: "tier ls flights -p 1", want: `PARTITION START END EPOCH BYTES NEWEST KEY
1 0 7 0 0 B - b.seg
`},
		{line: "tier ls nope", failed: "there is no topic nope"},
		{line: "tier verify --status", want: `depth listing: 1 of 3 partitions, 9 objects, 0 B read, 1 finding
FINDING STATE TOPIC PARTITION START END KEY DETAIL
missing open 0 0 5 a.seg gone
Put it back.
`},
		{line: "tier verify flights --depth listing", failed: "1 object failed verification"},
		{line: "tier gc", want: `WAITING FOR ENTRIES
grace period 4
checkpoints 3
pins 2
nothing 1
`},
		{line: "tier gc --now", failed: "the store is away"},
	} {
		got := firn(t, "", append(strings.Fields(test.line), "--http", address)...)
		if test.failed != "" {
			if got.status != cli.ExitFailed || !strings.Contains(got.err, test.failed) {
				t.Errorf("%s: status %d, error %q, want %q", test.line, got.status, got.err, test.failed)
			}
			continue
		}
		if got.status != 0 || squeeze(got.out) != test.want {
			t.Errorf("%s: status %d, error %q, printed\n%swant\n%s", test.line, got.status, got.err, squeeze(got.out), test.want)
		}
	}
	var status view.TierStatus
	got := firn(t, "", "tier", "status", "-f", "json", "--http", address)
	if err := json.Unmarshal([]byte(got.out), &status); err != nil || len(status.Partitions) != 5 {
		t.Errorf("%q, error %v", got.out, err)
	}
}

func TestTierListPrintsItsPagesAsOneResult(t *testing.T) {
	entry := func(key string) view.TierEntry { return view.TierEntry{Key: key, MaxTimestamp: -1} }
	pages := map[string]view.TierObjects{
		"t":     {TopicID: "id", Entries: []view.TierEntry{entry("a"), entry("b")}, Next: "1:0"},
		"t1:0":  {TopicID: "id", Next: "2:0"},
		"t2:0":  {TopicID: "id", Entries: []view.TierEntry{entry("c")}},
		"empty": {TopicID: "id"},
		"new":   {TopicID: "id", Next: "1:0"}, "new1:0": {TopicID: "another id"},
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("limit") == "" {
			t.Errorf("%s asks for everything", r.URL)
		}
		_ = json.NewEncoder(w).Encode(pages[strings.TrimPrefix(r.URL.Path, view.PathTier+"/")+r.FormValue("from")])
	}))
	defer server.Close()
	asJSON := func(entries ...view.TierEntry) string {
		var text strings.Builder
		_ = cli.WriteJSON(&text, view.TierObjects{TopicID: "id", Entries: append([]view.TierEntry{}, entries...)})
		return text.String()
	}
	list := func(args ...string) (out, failure string) {
		got := firn(t, "", append([]string{"tier", "ls", "--http", server.Listener.Addr().String()}, args...)...)
		return got.out, got.err
	}
	for topic, want := range map[string]string{"t": asJSON(entry("a"), entry("b"), entry("c")), "empty": asJSON()} {
		if out, failure := list(topic, "-f", "json"); out != want {
			t.Errorf("%s: error %q, printed\n%swant\n%s", topic, failure, out, want)
		}
	}
	const table = "PARTITION START END EPOCH BYTES NEWEST KEY\n0 0 0 0 0 B - a\n0 0 0 0 0 B - b\n0 0 0 0 0 B - c\n"
	if out, failure := list("t"); squeeze(out) != table {
		t.Errorf("error %q, printed\n%s", failure, out)
	}
	if _, failure := list("new"); !strings.Contains(failure, "was replaced") {
		t.Errorf("the error is %q", failure)
	}
}
