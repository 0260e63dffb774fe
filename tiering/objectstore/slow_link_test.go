package objectstore

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/watchdog"
)

// trickle is a body of which 100 bytes arrive each second.
type trickle struct{ io.ReadCloser }

func (b trickle) Read(p []byte) (int, error) {
	time.Sleep(time.Second)
	return b.ReadCloser.Read(p[:min(len(p), 100)])
}

// trickling is a transport with such bodies in both directions.
type trickling struct{ next http.RoundTripper }

func (s trickling) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.Body != nil && request.Method == http.MethodPut {
		data, err := io.ReadAll(trickle{request.Body})
		if err != nil {
			return nil, err
		}
		request.Body = io.NopCloser(bytes.NewReader(data))
	}
	response, err := s.next.RoundTrip(request)
	if err == nil && request.Method == http.MethodGet {
		response.Body = trickle{response.Body}
	}
	return response, err
}

func TestASlowTransferOutlastsEveryTimeoutAboveIt(t *testing.T) {
	for _, size := range []int{60 << 10, 200 << 10} { // with one request, and in parts
		synctest.Test(t, func(t *testing.T) {
			store := newStandIn(t)
			bucket, client, logged := s3Under(t, store, schemeS3, nil)
			client.config.Transport = trickling{store}
			client.sdk = newAWS(client.config, client.credentials)
			ctx, cancel := watchdog.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			content, read := strings.Repeat("x", size), make([]byte, size)
			if err := putString(ctx, bucket, "key", content); err != nil {
				t.Fatal(err)
			}
			if _, err := bucket.Get(ctx, "key", 0, read); err != nil || string(read) != content || logged.String() != "" {
				t.Errorf("%d bytes: %v\n%s", size, err, logged)
			}
		})
	}
}

func TestWaitingAtTheLimiterIsNoStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := NewLimiter()
		for range maxRequestsInFlight {
			if err := limiter.Acquire(context.Background()); err != nil {
				t.Fatal(err)
			}
		}
		time.AfterFunc(time.Hour, func() { limiter.Release(outcomeSuccess) })
		ctx, cancel := watchdog.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := limiter.Acquire(ctx); err != nil {
			t.Error(err)
		}
	})
}
