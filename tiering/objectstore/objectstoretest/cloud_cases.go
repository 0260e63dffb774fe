package objectstoretest

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

// RunCloud runs the conformance test against a mock, followed by cases that emulators cannot produce, such as lost
// responses and expiring tokens. The back end must authenticate with the mock's tokens, and must be configured to
// upload a 1 MiB object in several parts.
func RunCloud(t *testing.T, newCloud func() *Cloud) {
	newBucket := func(t *testing.T) objectstore.Bucket { return newCloud().Open(t) }
	Run(t, newBucket)
	RunLarge(t, newBucket, 1<<20+1)
	for name, run := range map[string]func(*testing.T, *Cloud){
		"any response may be lost": lostResponses, "throttled requests are retried": throttling,
		"tokens are renewed": expiringTokens, "a purge deletes versions": purgedVersions,
		"soft delete is reported": softDelete, "only a missing object is not found": otherResponses,
		"a truncated read continues": truncatedRead, "a token that cannot be sent is rejected": unsendableToken,
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { run(t, newCloud()) }) })
	}
}

func useEachOperation(t *testing.T, bucket objectstore.Bucket) {
	t.Helper()
	large := randomBytes(1, 1<<20)
	put(t, bucket, "large", large)
	wantObject(t, bucket, "large", large)
	for i, writer := range []string{"mine", "ours"} {
		if created, err := bucket.PutIfAbsent(t.Context(), "claim", []byte(writer)); created != (i == 0) || err != nil {
			t.Errorf("claim %d: %t, %v", i, created, err)
		}
	}
	wantList(t, bucket, "", "", "claim", "large")
	must(t, bucket.Delete(t.Context(), "claim", "large"))
	wantMissing(t, bucket, "large")
}

func lostResponses(t *testing.T, c *Cloud) {
	store := c.Open(t)
	for lost, requests := 1, 1; lost <= requests; lost++ {
		requests = 0
		c.Intercept = func(_ http.ResponseWriter, _ *http.Request, serve func()) bool {
			serve()
			requests++
			return requests != lost
		}
		useEachOperation(t, store)
	}
}

func throttling(t *testing.T, c *Cloud) {
	store, requests := c.Open(t), 0
	for _, status := range []int{http.StatusTooManyRequests, http.StatusServiceUnavailable} {
		c.Intercept = func(w http.ResponseWriter, _ *http.Request, serve func()) bool {
			requests++
			if requests%4 == 0 {
				w.WriteHeader(status)
			} else {
				serve()
			}
			return true
		}
		useEachOperation(t, store)
	}
}

func expiringTokens(t *testing.T, c *Cloud) {
	store := c.Open(t)
	for range 4 {
		<-time.After(35 * time.Minute)
		PutText(t, store, "key", "text")
	}
	if len(c.tokens) != 3 || c.rejected != 0 {
		t.Errorf("%d tokens were issued in 140 minutes, and %d requests rejected", len(c.tokens), c.rejected)
	}
	clear(c.tokens)
	PutText(t, store, "key", "after a revocation")
	c.Intercept = func(_ http.ResponseWriter, _ *http.Request, serve func()) bool {
		clear(c.tokens)
		serve()
		return true
	}
	c.WantRejected(t, "the credentials (")
}

func purgedVersions(t *testing.T, c *Cloud) {
	c.Versioned = true
	store := c.Open(t)
	if !strings.Contains(c.Log.String(), "versioning is enabled") {
		t.Errorf("logged:\n%s", &c.Log)
	}
	for _, key := range []string{"t/kept", "t/gone", "other"} {
		PutText(t, store, key, "old")
		PutText(t, store, key, "new")
	}
	must(t, store.Delete(t.Context(), "t/gone"))
	c.Locked = true
	if _, err := objectstore.Purge(t.Context(), store, "t/", nil); !errors.Is(err, objectstore.ErrLocked) {
		t.Errorf("under a hold: %v", err)
	}
	c.Locked = false
	if purged, err := objectstore.Purge(t.Context(), store, "t/", nil); purged != 3 || err != nil {
		t.Errorf("purged %d versions: %v", purged, err)
	}
	if objectstore.VersionsOf(store).DeleteVersion(t.Context(), objectstore.Version{Key: "t/kept"}) == nil {
		t.Error("a version without an id was deleted")
	}
	wantObject(t, store, "t/kept", []byte("new"))
	wantList(t, store, "", "", "other", "t/kept")
}

func softDelete(t *testing.T, c *Cloud) {
	store := c.Open(t)
	if strings.Contains(c.Log.String(), "soft-deleted") {
		t.Errorf("without soft delete:\n%s", &c.Log)
	}
	for i, want := range []string{"keeps for 12 days", "could not be read"} {
		c.SoftDeleteDays, c.HidesSettings = 12, i == 1
		c.Open(t)
		kept := store.KeptCopies(t.Context())
		if !strings.Contains(kept[0], want) || !strings.Contains(c.Log.String(), want) {
			t.Errorf("want %q in %q and in:\n%s", want, kept, &c.Log)
		}
	}
}

func otherResponses(t *testing.T, c *Cloud) {
	store := c.Open(t)
	PutText(t, store, "key", "text")
	check := func(name string) {
		_, getErr := store.Get(t.Context(), "key", 0, make([]byte, 1))
		_, statErr := store.Stat(t.Context(), "key")
		_, listErr := objectstore.FirstKey(t.Context(), store, "")
		for _, err := range []error{getErr, statErr, listErr, store.Delete(t.Context(), "key")} {
			if err == nil || errors.Is(err, objectstore.ErrNotFound) {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
	c.Missing = true
	check("without the bucket")
	c.WantRejected(t, "; create the ")
	for _, status := range []int{http.StatusNotFound, http.StatusTemporaryRedirect} {
		c.Intercept = func(w http.ResponseWriter, r *http.Request, _ func()) bool {
			if r.URL.Path == "/elsewhere" {
				t.Error("a redirect was followed")
			}
			w.Header().Set("Location", "/elsewhere")
			w.WriteHeader(status)
			return true
		}
		check(http.StatusText(status))
	}
}

func truncatedRead(t *testing.T, c *Cloud) {
	store := c.Open(t)
	PutText(t, store, "key", "0123456789")
	c.Intercept = func(w http.ResponseWriter, r *http.Request, serve func()) bool {
		serve()
		if r.Header.Get("Range") != "" {
			w.(*httptest.ResponseRecorder).Body.Truncate(2)
		}
		return true
	}
	wantObject(t, store, "key", []byte("0123456789"))
}

func unsendableToken(t *testing.T, c *Cloud) {
	deps := c.Dependencies()
	deps.Credentials = func(context.Context) (objectstore.Credentials, error) {
		return objectstore.Credentials{Token: "topsecret\n"}, nil
	}
	_, err := objectstore.Open(t.Context(), c.Connect, c.URL, deps)
	if err == nil || !strings.Contains(err.Error(), "token contains a line break") ||
		strings.Contains(err.Error(), "topsecret") {
		t.Errorf("got %v", err)
	}
}

// RunColdDefault checks that short-lived objects get the class standard if the bucket's default is cold, a class with
// a minimum time of 90 days. The mock's URL must have the prefix "p".
func RunColdDefault(t *testing.T, c *Cloud, standard, cold string) {
	const day = 24 * time.Hour
	c.DefaultClass, c.HidesSettings = standard, true
	c.Open(t)
	if strings.Contains(c.Log.String(), "default storage class") {
		t.Errorf("with the default %s:\n%s", standard, &c.Log)
	}
	c.DefaultClass = cold
	store := c.Open(t)
	if !strings.Contains(c.Log.String(), "class="+cold+" minimum_days=90") {
		t.Errorf("with the default %s:\n%s", cold, &c.Log)
	}
	guest, err := objectstore.OpenAsGuest(t.Context(), c.Connect, c.URL, "_firn", c.Dependencies())
	must(t, err)
	defer func() { must(t, guest.Close()) }()
	for _, test := range []struct {
		store     *objectstore.Store
		key, want string
		options   objectstore.PutOptions
	}{
		{store, "checkpoint", standard, objectstore.PutOptions{}},
		{store, "short.seg", standard, objectstore.PutOptions{Segment: true, Lifetime: 89 * day}},
		{store, "long.seg", cold, objectstore.PutOptions{Segment: true, Lifetime: 90 * day}},
		{guest, "v1.metadata.json", standard, objectstore.PutOptions{}},
		{guest, "data.parquet", cold, objectstore.PutOptions{}},
	} {
		for _, size := range []int{1, 1 << 20} {
			body := strings.NewReader(strings.Repeat("x", size))
			must(t, test.store.Put(t.Context(), test.key, body, body.Size(), test.options))
			if got := c.Find("p/"+test.key, "").Class; got != test.want {
				t.Errorf("%s of %d bytes has the class %s, want %s", test.key, size, got, test.want)
			}
		}
	}
	_, err = store.PutIfAbsent(t.Context(), "claim", []byte("x"))
	must(t, err)
	if c.Find("p/claim", "").Class != standard {
		t.Errorf("a conditional write has the class %s", c.Find("p/claim", "").Class)
	}
}
