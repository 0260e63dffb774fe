package s3

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

// Older releases of MinIO, Dell ECS and others accept a multi-object delete only with Content-MD5. Some stores lack it.
func TestSeveralKeysAreDeletedInTheWayThatTheStoreTakes(t *testing.T) {
	eachLibrary(t, func(t *testing.T, under underFunc) {
		for name, test := range map[string]struct {
			reject func(request *http.Request, body []byte) *http.Response
			want   []string // for three keys, twice
		}{
			"with Content-MD5": {func(request *http.Request, body []byte) *http.Response {
				sum := md5.Sum(body)
				if request.Header.Get("Content-Md5") != base64.StdEncoding.EncodeToString(sum[:]) {
					return rejection(400, "MissingContentMD5", "Missing required header for this request: Content-Md5.")
				}
				return nil
			}, []string{"POST /", "POST /"}},
			"one by one": {func(*http.Request, []byte) *http.Response {
				return rejection(501, "NotImplemented", "A header you provided implies functionality that is not implemented")
			}, []string{"DELETE /a", "DELETE /a", "DELETE /b", "DELETE /b", "DELETE /c", "DELETE /c"}},
		} {
			t.Run(name, func(t *testing.T) {
				store := newStandIn(t)
				store.intercept = func(request *http.Request, body []byte) *http.Response {
					if request.URL.Query().Has("delete") {
						return test.reject(request, body)
					}
					return nil
				}
				bucket, _, _ := under(t, store)
				keys := []string{"a", "b", "c"}
				for range 2 {
					for _, key := range keys {
						if err := putString(t.Context(), bucket, key, "text"); err != nil {
							t.Fatal(err)
						}
					}
					if err := bucket.Delete(t.Context(), keys...); err != nil || len(store.objects) != 0 {
						t.Errorf("%v, %d objects are left", err, len(store.objects))
					}
				}
				got := slices.DeleteFunc(store.took(), func(request string) bool { return strings.HasPrefix(request, "PUT") })
				slices.Sort(got)
				if !slices.Equal(got, test.want) {
					t.Errorf("asked %q, want %q", got, test.want)
				}
			})
		}
	})
}

// The store has completed the upload, but its response is lost.
func TestAnUploadWhoseLastAnswerIsLostIsNotSentAgain(t *testing.T) {
	eachLibrary(t, func(t *testing.T, under underFunc) {
		data := bytes.Repeat([]byte("firn"), 17<<10) // five parts
		for name, test := range map[string]struct {
			taken bool // the upload is given up, and not completed
			parts int  // that are sent
		}{
			"it is there":                      {false, 5},
			"what is there is an older object": {true, 10},
		} {
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					store := newStandIn(t)
					bucket, _, _ := under(t, store)
					put := func() {
						t.Helper()
						if err := bucket.Put(t.Context(), "large", bytes.NewReader(data), int64(len(data)), objectstore.PutOptions{}); err != nil {
							t.Error(err)
						}
					}
					put()
					store.took()
					data[0]++
					lost := false
					store.intercept = func(request *http.Request, _ []byte) *http.Response {
						if requestKind(request) == "complete_upload" && test.taken && !lost {
							lost = true
							store.mu.Lock()
							defer store.mu.Unlock()
							clear(store.uploads)
							return broken()
						}
						return nil
					}
					store.after = func(request *http.Request, response *http.Response) *http.Response {
						if requestKind(request) == "complete_upload" && !lost {
							lost = true
							return broken()
						}
						return response
					}
					put()
					parts := slices.DeleteFunc(store.took(), func(request string) bool { return !strings.HasPrefix(request, "PUT") })
					if len(parts) != test.parts || !bytes.Equal(store.objects["large"], data) || len(store.uploads) != 0 {
						t.Errorf("%d parts were sent, want %d; %d uploads are left", len(parts), test.parts, len(store.uploads))
					}
				})
			})
		}
	})
}

// The keys of other programs do not hide firn's objects from a listing.
func TestForeignKeysDoNotEndAListing(t *testing.T) {
	eachLibrary(t, func(t *testing.T, under underFunc) {
		store := newStandIn(t)
		bucket, client, _ := under(t, store)
		ours := []string{"own/!'()*+,-._~ @:;=&$%41<>\"", "own/b/c", "own/d"}
		for _, key := range ours {
			if err := putString(t.Context(), bucket, key, "text"); err != nil {
				t.Fatal(err)
			}
		}
		store.objects["own/b\x01"], store.objects["own/c\n\x7fü"] = []byte("theirs"), []byte("theirs")
		var listed []string
		err := bucket.List(t.Context(), "own/", "", func(info objectstore.ObjectInfo) error {
			listed = append(listed, info.Key)
			return nil
		})
		if err != nil || !slices.Equal(listed, ours) {
			t.Errorf("listed %q, %v", listed, err)
		}
		for _, key := range []string{"own/a\x02", "own/a b+%41"} {
			store.begin(key, time.Hour)
		}
		if aborted, err := client.AbortStaleUploads(t.Context(), "own", time.Now(), nil); aborted != 2 || err != nil {
			t.Errorf("aborted %d uploads, %v", aborted, err)
		}
	})
}
