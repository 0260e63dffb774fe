package bench

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/latency"
)

func TestWhatIsNoneOfARunThatWasAskedFor(t *testing.T) {
	reason := errors.New("no room")
	for _, test := range []struct {
		results    endToEndResults
		idempotent bool
		want       string
	}{
		{endToEndResults{}, true, ""},
		{endToEndResults{Lost: 2}, false, "2 records acknowledged but not received"},
		{endToEndResults{Duplicates: 1}, false, ""},
		{endToEndResults{Duplicates: 1}, true, "1 record received twice"},
		{endToEndResults{sendingResults: sendingResults{Failed: 3}}, true, "3 records failed, first error: no room"},
		{endToEndResults{sendingResults: sendingResults{Unsent: 3}}, true, "3 records could not be sent in time"},
	} {
		b := EndToEnd{Settings: loadSettings{Idempotent: test.idempotent}, Results: test.results}
		err := b.failure(reason)
		if err == nil && test.want != "" || err != nil && (test.want == "" || !strings.HasPrefix(err.Error(), test.want)) {
			t.Errorf("%+v: error %v, want %q", test.results, err, test.want)
		}
	}
}

func TestLatenciesAreInMilliseconds(t *testing.T) {
	h := latency.NewHistogram()
	for i := range 1000 {
		h.Record(time.Duration(i+1) * 10 * time.Microsecond)
	}
	want := []string{"x", "5.001", "9.003", "9.904", "9.994", "10.002"}
	got := newLatencyMs(h)
	if diff := cmp.Diff(want, got.row("x")); diff != "" || got.Mean < 5 || got.Mean > 5.01 {
		t.Errorf("%+v, (-want +got):\n%s", got, diff)
	}
}
