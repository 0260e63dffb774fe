package s3

import (
	"errors"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/tiering/objectstore"
)

// notFoundErrors sends every kind of request once, and returns the errors by operation.
func notFoundErrors(t *testing.T, client *S3) map[string]error {
	ctx := t.Context()
	_, getErr := client.Get(ctx, "key", 0, make([]byte, 1))
	_, statErr := client.Stat(ctx, "key")
	return map[string]error{
		"get": getErr, "stat": statErr, "put": putString(ctx, client, "key", "text"),
		"list":           client.List(ctx, "", "", func(objectstore.ObjectInfo) error { return nil }),
		"delete":         client.Delete(ctx, "key"),
		"delete several": client.Delete(ctx, "key", "other"),
		"delete version": client.DeleteVersion(ctx, objectstore.Version{Key: "key", ID: "1"}),
		"abort upload":   client.DeleteVersion(ctx, objectstore.Version{Key: "key", ID: "1", Kind: objectstore.UnfinishedUpload}),
	}
}

func TestA404WithoutNoSuchKeyIsNeitherAMissingObjectNorADeletion(t *testing.T) {
	bodies := map[string]string{
		"plain text": "404 page not found\n", "no body": "", "HTML": "<html><body>Not Found</body></html>",
		"NoSuchBucket": "<Error><Code>NoSuchBucket</Code></Error>", "NotFound": "<Error><Code>NotFound</Code></Error>",
	}
	eachLibrary(t, func(t *testing.T, under underFunc) {
		for name, body := range bodies {
			synctest.Test(t, func(t *testing.T) {
				store := newStandIn(t)
				store.intercept = func(request *http.Request, _ []byte) *http.Response {
					if request.Method == http.MethodHead {
						return answer(http.StatusNotFound, "")
					}
					return answer(http.StatusNotFound, body)
				}
				_, client, _ := under(t, store)
				for operation, err := range notFoundErrors(t, client) {
					if err == nil || errors.Is(err, objectstore.ErrNotFound) {
						t.Errorf("%s, %s: %v", name, operation, err)
					}
				}
			})
		}
	})
}

func TestReadsAreRetriedUntilAProxyHasItsRouteAgain(t *testing.T) {
	eachLibrary(t, func(t *testing.T, under underFunc) {
		synctest.Test(t, func(t *testing.T) {
			store, failures := newStandIn(t), 0
			store.objects["key"] = []byte("text")
			store.intercept = func(*http.Request, []byte) *http.Response {
				failures--
				if failures >= 0 {
					return answer(http.StatusNotFound, "")
				}
				return nil
			}
			bucket, _, _ := under(t, store)
			failures = 3
			if info, err := bucket.Stat(t.Context(), "key"); err != nil || info.Size != 4 {
				t.Errorf("stat: %+v, %v", info, err)
			}
			failures = 3
			if _, err := bucket.Get(t.Context(), "key", 0, make([]byte, 4)); err != nil {
				t.Errorf("get: %v", err)
			}
			_, getErr := bucket.Get(t.Context(), "missing", 0, make([]byte, 4))
			_, statErr := bucket.Stat(t.Context(), "missing")
			if !errors.Is(getErr, objectstore.ErrNotFound) || !errors.Is(statErr, objectstore.ErrNotFound) {
				t.Errorf("a missing object: get: %v; stat: %v", getErr, statErr)
			}
		})
	})
}
