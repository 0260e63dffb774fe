package catalog

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/table/catalog/catalogtest"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
)

func TestACatalogThatCannotVendIsAskedOnce(t *testing.T) {
	s := newSite(t)
	s.open()
	var asked atomic.Int32
	s.on(func(w http.ResponseWriter, r *http.Request) bool {
		if r.Header.Get(delegationHeader) == "" {
			return false
		}
		asked.Add(1)
		catalogtest.Respond(w, 400, "no credentials are available")
		return true
	})
	must(appendOnce(t.Context(), s.open(), "a"))
	if asked.Load() != 1 {
		t.Errorf("it was asked %d times", asked.Load())
	}
	must(must(s.tryOpen(Options{Catalog: s.url, Table: "web.new"})).Create(t.Context(), definition()))
}

type roundTrip func(*http.Request) (*http.Response, error)

func (f roundTrip) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestACommitWaitsAsLongAsTheCatalogAsks(t *testing.T) {
	for _, test := range []struct {
		status, requests int
		header           string
		want             time.Duration
	}{{429, 6, "10", time.Minute}, {429, 6, "9999", 3 * time.Minute}, {503, 1, "Sat, 01 Jan 2000 00:00:07 GMT", 7 * time.Second}} {
		synctest.Test(t, func(t *testing.T) {
			r := &rest{client: must(newClient(t.Context(), config{"uri": "http://127.0.0.1"}))}
			started, requests := time.Now(), 0
			r.client.http.Transport = roundTrip(func(*http.Request) (*http.Response, error) {
				requests++
				return &http.Response{StatusCode: test.status, Header: http.Header{"Retry-After": {test.header}}, Body: http.NoBody}, nil
			})
			_, err := r.Commit(t.Context(), nil, iceberg.Commit{})
			if statusOf(err) != test.status || requests != test.requests || time.Since(started) != test.want {
				t.Errorf("%+v: %d requests in %v: %v", test, requests, time.Since(started), err)
			}
		})
	}
}

func TestS3TablesIsRecognizedBehindGlue(t *testing.T) {
	s := newSite(t)
	for warehouse, want := range map[string]bool{"1:s3tablescatalog/lake": true, "1": false} {
		if s.open("rest.signing-name=glue", "warehouse="+warehouse).SelfMaintained != want {
			t.Errorf("%s: self-maintained is not %v", warehouse, want)
		}
	}
}

// noListing behaves as S3 does without s3:ListBucket. It also denies the next reads.
type noListing struct {
	objectstore.Bucket
	denials int
}

func (*noListing) List(context.Context, string, string, func(objectstore.ObjectInfo) error) error {
	return &objectstore.Error{Kind: objectstore.ErrDenied}
}

func (n *noListing) Stat(ctx context.Context, key string) (objectstore.ObjectInfo, error) {
	info, err := n.Bucket.Stat(ctx, key)
	n.denials--
	if err != nil || n.denials >= 0 {
		err = &objectstore.Error{Kind: objectstore.ErrDenied}
	}
	return info, err
}

func TestWithoutListingsOnlyAMissingObjectIsNotFound(t *testing.T) {
	store := &noListing{Bucket: objectstore.NewMemory()}
	must(0, store.Put(t.Context(), "there", strings.NewReader("x"), 1, objectstore.PutOptions{}))
	if _, err := (unlisted{store}).Stat(t.Context(), "missing"); !errors.Is(err, objectstore.ErrNotFound) {
		t.Errorf("a missing object: %v", err)
	}
	for denials := 1; denials < 6; denials++ {
		store.denials = denials
		if _, err := (unlisted{store}).Stat(t.Context(), "there"); !errors.Is(err, objectstore.ErrDenied) {
			t.Errorf("with %d denials: %v", denials, err)
		}
	}
}
