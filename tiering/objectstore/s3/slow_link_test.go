package s3

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/internal/system/watchdog"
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
			bucket, client, logged := s3Under(t, store, storeurl.S3, nil)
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

// buffering is a proxy that takes 256 KiB of an upload at once, and needs 100 seconds to pass them on.
type buffering struct{ next http.RoundTripper }

func (p buffering) RoundTrip(request *http.Request) (*http.Response, error) {
	var body bytes.Buffer
	for int64(body.Len()) < request.ContentLength {
		if _, err := io.CopyN(&body, request.Body, 256<<10); err != nil {
			return nil, err
		}
		if err := retry.Sleep(request.Context(), 100*time.Second); err != nil {
			return nil, err
		}
	}
	request.Body = io.NopCloser(&body)
	return p.next.RoundTrip(request)
}

func TestAnUploadGetsMoreTimeWhenAProxyHidesItsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newStandIn(t)
		bucket, client, _ := s3Under(t, store, storeurl.S3, nil)
		client.config.Transport, client.maxSinglePutBytes = buffering{store}, maxSinglePutBytes
		client.sdk = newAWS(client.config, client.credentials)
		if err := putString(t.Context(), bucket, "key", strings.Repeat("x", 1<<20)); err != nil {
			t.Error(err)
		}
	})
}
