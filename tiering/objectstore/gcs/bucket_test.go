package gcs

import (
	"bytes"
	"errors"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestConformanceAndFaults(t *testing.T) {
	useTokenService(t)
	objectstoretest.RunCloud(t, func() *objectstoretest.Cloud { return &newMock().Cloud })
}

func TestURLMistakesAreExplained(t *testing.T) {
	useTokenService(t)
	synctest.Test(t, func(t *testing.T) {
		for location, want := range map[string]string{
			"gs://Box":                            "lower-case",
			"gs://box?token=topsecret":            "GOOGLE_APPLICATION_CREDENTIALS",
			"gs://box?storage_class=ARCHIVE":      "COLDLINE, NEARLINE, STANDARD",
			"gs://box?kms_key=topsecret":          "projects/PROJECT",
			"gs://box?endpoint=a.example":         "must be http://HOST",
			"gs://box?endpoint=https://a.example": "tokens are sent only",
		} {
			m := newMock()
			m.URL = location
			m.WantRejected(t, want)
			if m.authorization != "" {
				t.Errorf("%s has received credentials", location)
			}
		}
	})
}

func TestClassAndEncryptionApplyToBothKindsOfUpload(t *testing.T) {
	useTokenService(t)
	m := newMock()
	m.URL += "?storage_class=NEARLINE&kms_key=projects/k"
	store := m.Open(t)
	for size, wantSent := range map[int64]int64{1: 1, 1 << 20: 1<<20 + 3*256<<10} { // the mock drops half of three chunks
		for days, want := range map[int]string{29: "", 30: "NEARLINE"} {
			var sent atomic.Int64
			options := objectstore.PutOptions{Segment: true, Lifetime: time.Duration(days) * 24 * time.Hour, Sent: func(n int64) { sent.Add(n) }}
			if err := store.Put(t.Context(), "key", bytes.NewReader(make([]byte, size)), size, options); err != nil {
				t.Fatal(err)
			}
			if g := m.Find("p/key", ""); g.Class != want || g.Encryption != "projects/k" || sent.Load() != wantSent {
				t.Errorf("%d bytes for %d days: class %q, encryption %q, %d bytes sent", size, days, g.Class, g.Encryption, sent.Load())
			}
		}
	}
	m.Intercept = func(_ http.ResponseWriter, r *http.Request, serve func()) bool {
		r.URL.RawQuery = strings.Replace(r.URL.RawQuery, "kmsKeyName", "ignored", 1)
		serve()
		return true
	}
	m.WantRejected(t, "the store ignores")
}

func TestUploadRestartsIfItsPartsAreDiscarded(t *testing.T) {
	useTokenService(t)
	m := newMock()
	store, requests, text := m.Open(t), 0, strings.Repeat("0123456789", 100_000)
	m.Intercept = func(_ http.ResponseWriter, _ *http.Request, serve func()) bool {
		requests++
		if requests == 3 {
			clear(m.sessions)
		}
		serve()
		return true
	}
	objectstoretest.PutText(t, store, "key", text)
	if objectstoretest.ReadText(t, store, "key") != text {
		t.Error("the object differs")
	}
}

func TestCredentialsVariableIsNotQuoted(t *testing.T) {
	useTokenService(t)
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", `{"private_key":"topsecret"}`)
	synctest.Test(t, func(t *testing.T) { newMock().WantRejected(t, "read the file that") })
}

func TestRateLimitOfOneKeyDoesNotSlowDownTheStore(t *testing.T) {
	useTokenService(t)
	synctest.Test(t, func(t *testing.T) {
		m := newMock()
		m.written = map[string]time.Time{}
		store := m.Open(t)
		for range 10 {
			objectstoretest.PutText(t, store, "key", "text")
		}
		limiter := store.Backend().(*bucket).Limiter
		if err := objectstore.CheckPurge(t.Context(), store); err != nil || limiter.Limit() != objectstore.MaxRequests || m.Log.Len() > 0 {
			t.Errorf("%v, the limit is %d, logged:\n%s", err, limiter.Limit(), &m.Log)
		}
		m.Serve = func(w http.ResponseWriter, _ *http.Request, _ []byte) { w.WriteHeader(http.StatusTooManyRequests) }
		if err := store.Delete(t.Context(), "key"); !errors.Is(err, objectstore.ErrUnavailable) || limiter.Limit() == objectstore.MaxRequests {
			t.Errorf("with a limit of the bucket: %v, the limit is %d", err, limiter.Limit())
		}
	})
}

func TestNotFoundWithoutAMessageIsConfirmedByAListing(t *testing.T) {
	useTokenService(t)
	synctest.Test(t, func(t *testing.T) {
		m := newMock()
		store := m.Open(t)
		objectstoretest.PutText(t, store, "key", "text")
		m.Intercept = func(w http.ResponseWriter, r *http.Request, serve func()) bool {
			if strings.Contains(r.URL.Path, "/o/") {
				w.WriteHeader(http.StatusNotFound)
			} else {
				serve()
			}
			return true
		}
		for key, want := range map[string]error{"key": objectstore.ErrUnavailable, "ke": objectstore.ErrNotFound} {
			if _, err := store.Stat(t.Context(), key); !errors.Is(err, want) {
				t.Errorf("%s: %v", key, err)
			}
		}
	})
}

func TestLifecycleRulesThatDeleteCurrentObjectsAreReported(t *testing.T) {
	useTokenService(t)
	for condition, want := range map[string]bool{
		`"age":30`: true, `"isLive":true,"matchesPrefix":["q/","p/a"]`: true, `"matchesPrefix":["q/"]`: false,
		`"isLive":false`: false, `"daysSinceNoncurrentTime":0`: false, `"numNewerVersions":1`: false,
	} {
		m := newMock()
		m.rules = `{"action":{"type":"SetStorageClass"}},{"action":{"type":"Delete"},"condition":{` + condition + `}}`
		m.Open(t)
		if strings.Contains(m.Log.String(), "DATA WILL BE LOST") != want {
			t.Errorf("%s logged:\n%s", condition, &m.Log)
		}
	}
}

// Google gives these rejections the same status and reason as a failed ifGenerationMatch.
func TestPutIfAbsentFailsIfAnotherPreconditionIsNotMet(t *testing.T) {
	useTokenService(t)
	synctest.Test(t, func(t *testing.T) {
		m := newMock()
		store := m.Open(t)
		for _, message := range []string{
			"The type of authentication token used for this request requires that Uniform Bucket Level Access be enabled.",
			"Request violates constraint 'constraints/gcp.restrictNonCmekServices'",
		} {
			m.Intercept = func(w http.ResponseWriter, r *http.Request, serve func()) bool {
				if r.Method == http.MethodPost {
					http.Error(w, `{"error":{"message":"`+message+`","errors":[{"reason":"conditionNotMet"}]}}`, http.StatusPreconditionFailed)
				} else {
					serve()
				}
				return true
			}
			if created, err := store.PutIfAbsent(t.Context(), "claim", []byte("mine")); err == nil {
				t.Errorf("%s: the key does not exist, but got %t and no error", message, created)
			}
		}
	})
}

// Unless a request accepts gzip, Google decompresses an object with that Content-Encoding, and ignores the range.
func TestGetReturnsTheStoredBytesOfAnObjectWithAContentEncoding(t *testing.T) {
	useTokenService(t)
	m := newMock()
	store := m.Open(t)
	objectstoretest.PutText(t, store, "key", "stored")
	m.Intercept = func(w http.ResponseWriter, r *http.Request, serve func()) bool {
		w.Header().Set("X-Goog-Stored-Content-Encoding", "gzip")
		if r.URL.Query().Has("alt") && r.Header.Get("Accept-Encoding") != "gzip" {
			w.Write([]byte("the decompressed content"))
		} else {
			serve()
		}
		return true
	}
	got := make([]byte, 6)
	if _, err := store.Get(t.Context(), "key", 0, got); err != nil || string(got) != "stored" {
		t.Errorf("got %q, %v", got, err)
	}
}

// firn never sets an object's Custom-Time, so these conditions are never met.
func TestLifecycleRulesForACustomTimeAreNotReported(t *testing.T) {
	useTokenService(t)
	for _, condition := range []string{`"daysSinceCustomTime":1`, `"customTimeBefore":"2026-01-01"`} {
		m := newMock()
		m.rules = `{"action":{"type":"Delete"},"condition":{` + condition + `}}`
		m.Open(t)
		if strings.Contains(m.Log.String(), "DATA WILL BE LOST") {
			t.Errorf("%s logged:\n%s", condition, &m.Log)
		}
	}
}

func TestClassOfShortLivedObjectsAvoidsAColdDefault(t *testing.T) {
	useTokenService(t)
	objectstoretest.RunColdDefault(t, &newMock().Cloud, "STANDARD", "COLDLINE")
}

func TestCredentialsWithAReadOnlyScopeAreExplained(t *testing.T) {
	useTokenService(t)
	for message, challenge := range map[string]string{
		"Provided scope(s) are not authorized": "", "Insufficient Permission": "",
		"Access denied.": `Bearer realm="https://accounts.google.com/", error="insufficient_scope"`,
	} {
		m := newMock()
		m.Intercept = func(w http.ResponseWriter, r *http.Request, serve func()) bool {
			if strings.HasPrefix(r.URL.Path, "/upload/") {
				w.Header().Set("Www-Authenticate", challenge)
				http.Error(w, `{"error":{"message":"`+message+`","errors":[{"reason":"forbidden"}]}}`, http.StatusForbidden)
			} else {
				serve()
			}
			return true
		}
		m.WantRejected(t, "give the machine the scope cloud-platform")
	}
}

func TestCredentialsFileMayHaveAByteOrderMark(t *testing.T) {
	useTokenService(t)
	file := os.Getenv("GOOGLE_APPLICATION_CREDENTIALS")
	text, err := os.ReadFile(file)
	if err = errors.Join(err, os.WriteFile(file, []byte("\ufeff"+string(text)+"\r\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) { newMock().Open(t) })
}
