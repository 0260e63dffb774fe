package objectstoretest

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/tiering/objectstore"
)

// Cloud is the protocol-independent part of a mock object store. It is an http.RoundTripper, so no request reaches the
// network. It serves one request at a time. Tests must change its fields only between operations.
type Cloud struct {
	Connect objectstore.Connect
	URL     string
	// Serve handles a request to the store's API or to its token service.
	Serve func(w http.ResponseWriter, r *http.Request, body []byte)
	// Intercept, if set, is called for each request instead of Serve. It may call serve to handle the request normally.
	// Returning false simulates a lost response.
	Intercept func(w http.ResponseWriter, r *http.Request, serve func()) bool

	Missing, Versioned, Locked, HidesSettings bool
	SoftDeleteDays                            int
	DefaultClass                              string // the class of objects that are written without one
	Log                                       strings.Builder

	mu       sync.Mutex // guards the fields below, and is held while a request is served
	objects  map[string][]*Generation
	serial   int
	tokens   map[string]time.Time // expiry time of each issued token
	rejected int                  // requests with an invalid token
}

// Generation is a version of an object in a Cloud.
type Generation struct {
	Key, ID           string
	Data              []byte
	Current           bool
	Class, Encryption string
}

// RoundTrip implements http.RoundTripper.
func (c *Cloud) RoundTrip(r *http.Request) (_ *http.Response, err error) {
	var body []byte
	if r.Body != nil {
		if body, err = io.ReadAll(r.Body); err != nil || int64(len(body)) != r.ContentLength {
			return nil, cmp.Or(err, errors.New("the body does not have its declared length"))
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	w := httptest.NewRecorder()
	if serve := func() { c.Serve(w, r, body) }; c.Intercept == nil {
		serve()
	} else if !c.Intercept(w, r, serve) {
		return nil, io.ErrUnexpectedEOF
	}
	response := w.Result()
	response.Request = r
	return response, nil
}

// IssueToken responds with an OAuth token that is valid for an hour.
func (c *Cloud) IssueToken(w http.ResponseWriter) {
	c.serial++
	if c.tokens == nil {
		c.tokens = map[string]time.Time{}
	}
	c.tokens[fmt.Sprint("Bearer token", c.serial)] = time.Now().Add(time.Hour)
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"access_token":"token%d","token_type":"Bearer","expires_in":3600}`, c.serial)
}

// HasToken reports whether a request has a valid token.
func (c *Cloud) HasToken(r *http.Request) bool {
	valid := time.Now().Before(c.tokens[r.Header.Get("Authorization")])
	if !valid {
		c.rejected++
	}
	return valid
}

// Find returns the generation of key with the given id, or the current generation if id is empty. It returns nil if
// there is none.
func (c *Cloud) Find(key, id string) *Generation {
	for _, g := range c.objects[key] {
		if g.ID == id || id == "" && g.Current {
			return g
		}
	}
	return nil
}

// Add stores g, with a new ID, as the current generation of its key.
func (c *Cloud) Add(g Generation) {
	c.serial++
	if c.objects == nil {
		c.objects = map[string][]*Generation{}
	}
	c.Remove(g.Key, "")
	g.ID, g.Current, g.Class = strconv.Itoa(c.serial), true, cmp.Or(g.Class, c.DefaultClass)
	c.objects[g.Key] = append(c.objects[g.Key], &g)
}

// Remove deletes the generation that Find(key, id) returns. If id is empty and c.Versioned is set, the generation
// becomes noncurrent instead.
func (c *Cloud) Remove(key, id string) {
	if g := c.Find(key, id); g != nil && id == "" && c.Versioned {
		g.Current = false
	} else if g != nil {
		c.objects[key] = slices.DeleteFunc(c.objects[key], func(other *Generation) bool { return other == g })
	}
}

// Page returns one page of the objects whose keys have prefix and are at or after start, and the cursor of the next
// page, if any. The first page is always empty, because real services may return empty pages too.
func (c *Cloud) Page(prefix, start, cursor string, versions bool) (page []*Generation, next string) {
	if cursor == "" {
		return nil, "at" + hex.EncodeToString([]byte(start))
	}
	from, _ := hex.DecodeString(cursor[2:])
	for _, key := range slices.Sorted(maps.Keys(c.objects)) {
		if len(page) >= 400 {
			return page, "at" + hex.EncodeToString([]byte(key))
		}
		for _, g := range c.objects[key] {
			if strings.HasPrefix(key, prefix) && key >= string(from) && (versions || g.Current) {
				page = append(page, g)
			}
		}
	}
	return page, ""
}

// Dependencies returns the dependencies of a store that sends its requests to c and logs to c.Log.
func (c *Cloud) Dependencies() objectstore.Dependencies {
	return objectstore.Dependencies{
		Logger: slog.New(slog.NewTextHandler(&c.Log, nil)), Registerer: prometheus.NewRegistry(),
		Rand: rand.New(rand.NewPCG(1, 2)), Transport: c,
	}
}

// Open opens a store on the mock, and closes it when the test ends.
func (c *Cloud) Open(t *testing.T) *objectstore.Store {
	t.Helper()
	store, err := objectstore.Open(t.Context(), c.Connect, c.URL, c.Dependencies())
	must(t, err)
	t.Cleanup(func() { must(t, store.Close()) })
	if !store.Probed() {
		t.Fatalf("the probe has failed:\n%s", &c.Log)
	}
	return store
}

// WantRejected checks that opening the store fails with a one-line error that contains want, and that neither the error
// nor the log contains the word "topsecret".
func (c *Cloud) WantRejected(t *testing.T, want string) {
	t.Helper()
	_, err := objectstore.Open(t.Context(), c.Connect, c.URL, c.Dependencies())
	if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, "\n") ||
		strings.Contains(text+c.Log.String(), "topsecret") {
		t.Errorf("%s: got %v, want %q", c.URL, err, want)
	}
}
