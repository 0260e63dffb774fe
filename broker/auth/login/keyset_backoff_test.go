package login

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/network"
)

// failingIssuer notes the second of each request.
type failingIssuer struct {
	since    time.Time
	requests []int
}

func (i *failingIssuer) RoundTrip(*http.Request) (*http.Response, error) {
	i.requests = append(i.requests, int(time.Since(i.since)/time.Second))
	return nil, errors.New("unavailable")
}

func TestOnlyTheFirstWaitForKeysMayExceedTheMaximumBackoff(t *testing.T) {
	for first, want := range map[time.Duration][]int{time.Second: {0, 1, 3, 7, 11}, 6 * time.Second: {0, 6, 10}} {
		synctest.Test(t, func(t *testing.T) {
			k, err := newKeySet(slog.New(slog.DiscardHandler), network.NewMemory().Host("localhost"),
				&TokenConfig{KeySet: &url.URL{Scheme: "https", Host: "localhost"}, Backoff: first, MaxBackoff: 4 * time.Second},
				newMetrics(prometheus.NewRegistry(), "L"))
			must(t, err)
			issuer := &failingIssuer{since: time.Now()}
			k.client.Transport = issuer
			ctx, cancel := context.WithTimeout(t.Context(), 12*time.Second)
			defer cancel()
			k.run(ctx)
			if !slices.Equal(issuer.requests, want) {
				t.Errorf("with a backoff of %v, fetched at %v, want %v", first, issuer.requests, want)
			}
		})
	}
}
