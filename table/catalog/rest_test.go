package catalog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/table/catalog/catalogtest"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// site is a catalog on loopback. Its intercept reports whether it has handled a request.
type site struct {
	*testing.T
	dir, url  string
	catalog   *catalogtest.Server
	intercept atomic.Pointer[func(http.ResponseWriter, *http.Request) bool]
}

func newSite(t *testing.T) *site {
	// Nothing may come from the machine's AWS configuration or its metadata service.
	for name, value := range map[string]string{
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
		"AWS_ACCESS_KEY_ID": "ENVIRONMENT", "AWS_SECRET_ACCESS_KEY": "hunter2", "AWS_SESSION_TOKEN": "", "AWS_PROFILE": "",
		"AWS_REGION": "", "AWS_DEFAULT_REGION": "",
	} {
		t.Setenv(name, value)
	}
	s := &site{T: t, dir: t.TempDir()}
	s.catalog = catalogtest.New("file:" + s.dir)
	s.url = s.serve(func(w http.ResponseWriter, r *http.Request) {
		if intercept := s.intercept.Load(); intercept == nil || !(*intercept)(w, r) {
			s.catalog.ServeHTTP(w, r)
		}
	})
	return s
}

func (s *site) serve(handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	s.Cleanup(server.Close)
	return server.URL
}

func (s *site) on(intercept func(http.ResponseWriter, *http.Request) bool) {
	s.intercept.Store(&intercept)
}

// properties writes a file for --catalog.
func (s *site) properties(lines ...string) string {
	name := filepath.Join(s.TempDir(), "catalog.properties")
	if err := os.WriteFile(name, []byte("uri="+s.url+"\n"+strings.Join(lines, "\n")), 0o600); err != nil {
		s.Fatal(err)
	}
	return name
}

func (s *site) tryOpen(options Options) (*Handle, error) {
	options.Store = objectstore.Dependencies{
		Logger: slog.New(slog.DiscardHandler), FS: vfs.Shared(), Rand: rand.New(rand.NewPCG(1, 2)),
	}
	handle, err := Open(s.Context(), options)
	if err == nil {
		s.Cleanup(func() { handle.Close() })
	}
	return handle, err
}

func definition() iceberg.Definition {
	return iceberg.Definition{Partitions: []iceberg.PartitionTerm{{Column: "time", Transform: "day"}}, Fields: []iceberg.Field{{Name: "time", Type: iceberg.TimestampTZ}}}
}

// open returns the table web.flights, which it creates if needed.
func (s *site) open(lines ...string) *Handle {
	handle := must(s.tryOpen(Options{Catalog: s.properties(lines...), Table: "web.flights"}))
	must(iceberg.LoadOrCreate(s.Context(), handle, definition()))
	return handle
}

// appendOnce adds a file unless a snapshot says that it has been added.
func appendOnce(ctx context.Context, catalog iceberg.Catalog, name string) (*iceberg.Table, error) {
	return iceberg.Update(ctx, catalog, func(t *iceberg.Table) (*iceberg.Change, error) {
		for s := range t.Ancestors() {
			if s.Summary["name"] == name {
				return nil, nil
			}
		}
		return &iceberg.Change{
			Add:     []iceberg.DataFile{{Path: t.Storage.Path("data/" + name), Rows: 1, Size: 1, SpecID: t.DefaultSpecID, Values: iceberg.DayTuple(new(int32(1)))}},
			Summary: map[string]string{"name": name},
		}, nil
	})
}

// files returns the names of the live files as a new process reads them.
func (s *site) files() string {
	table := must(s.open().Load(s.Context()))
	var names []string
	for _, f := range must(table.Files(s.Context(), table.Current())) {
		names = append(names, path.Base(f.Path))
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

func isCommit(r *http.Request) bool {
	return r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "/tables/flights")
}

func TestCreatesNamespacesAndTakesTheCatalogsFieldIDs(t *testing.T) {
	s := newSite(t)
	var lost atomic.Int32
	s.on(func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/v1/config" && r.URL.Query().Get("warehouse") != "my lake" {
			t.Errorf("config request: %s", r.URL)
		}
		if strings.HasSuffix(r.URL.Path, "/tables") && lost.Add(1) == 1 {
			s.catalog.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
		return false
	})
	options := Options{Catalog: s.url + "/v1/?warehouse=my+lake", Table: "eu.web.flights", To: "file://" + s.dir + "/a%20b/"}
	handle := must(s.tryOpen(options))
	if _, err := handle.Load(t.Context()); !errors.Is(err, iceberg.ErrNoTable) {
		t.Fatal(err)
	}
	must(iceberg.LoadOrCreate(t.Context(), handle, definition()))
	table := must(iceberg.EvolveSchema(t.Context(), handle, []iceberg.Field{{Name: "n", Type: iceberg.Long}}, nil))
	if table.Spec(table.DefaultSpecID).Fields[0].SourceID != 101 || table.Schema().Find("n").ID != 102 || handle.URI != s.url {
		t.Errorf("schema %+v, URI %s", table.Schema(), handle.URI)
	}
	must(appendOnce(t.Context(), handle, "a"))
	if found := must(filepath.Glob(s.dir + "/a b/metadata/*.avro")); len(found) != 2 {
		t.Errorf("files: %v", found)
	}
	options.To = "file://" + s.dir + "/other"
	if _, err := must(s.tryOpen(options)).Load(t.Context()); err == nil || !strings.Contains(err.Error(), "omit --to") {
		t.Errorf("another location: %v", err)
	}
}

func TestACommitTakesEffectOnceWhateverHappensToIt(t *testing.T) {
	apply := func(s *site, r *http.Request) { s.catalog.ServeHTTP(httptest.NewRecorder(), r) }
	for name, test := range map[string]struct {
		fault func(*site, http.ResponseWriter, *http.Request)
		files string
	}{
		"request lost":  {func(*site, http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, "a b"},
		"response lost": {func(s *site, _ http.ResponseWriter, r *http.Request) { apply(s, r); panic(http.ErrAbortHandler) }, "a b"},
		"503 before":    {func(_ *site, w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }, "a b"},
		"500 after": {func(s *site, w http.ResponseWriter, r *http.Request) {
			apply(s, r)
			w.WriteHeader(http.StatusInternalServerError)
		}, "a b"},
		"409 of a proxy": {func(s *site, w http.ResponseWriter, r *http.Request) { apply(s, r); w.WriteHeader(http.StatusConflict) }, "a b"},
		"garbled":        {func(s *site, w http.ResponseWriter, r *http.Request) { apply(s, r); io.WriteString(w, "{") }, "a b"},
		"504 after, and another commit": {func(s *site, w http.ResponseWriter, r *http.Request) {
			apply(s, r)
			must(appendOnce(s.Context(), s.open(), "other"))
			w.WriteHeader(http.StatusGatewayTimeout)
		}, "a b other"},
		"conflict": {func(s *site, w http.ResponseWriter, r *http.Request) {
			must(appendOnce(s.Context(), s.open(), "other"))
			s.catalog.ServeHTTP(w, r)
		}, "a b other"},
		"conflict as 400": {func(s *site, w http.ResponseWriter, _ *http.Request) {
			must(appendOnce(s.Context(), s.open(), "other"))
			w.WriteHeader(http.StatusBadRequest)
		}, "a b other"},
		"applied after the next load": {func(s *site, w http.ResponseWriter, r *http.Request) {
			late := r.Clone(s.Context())
			late.Body = io.NopCloser(bytes.NewReader(must(io.ReadAll(r.Body))))
			s.on(func(_ http.ResponseWriter, r *http.Request) bool {
				if isCommit(r) {
					apply(s, late)
				}
				return false
			})
			w.WriteHeader(http.StatusGatewayTimeout)
		}, "a b"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			handle := s.open()
			must(appendOnce(t.Context(), handle, "a"))
			s.on(func(w http.ResponseWriter, r *http.Request) bool {
				if !isCommit(r) {
					return false
				}
				s.intercept.Store(nil)
				test.fault(s, w, r)
				return true
			})
			must(appendOnce(t.Context(), handle, "b"))
			if got := s.files(); got != test.files {
				t.Errorf("files: %s", got)
			}
			// Each snapshot has one manifest and one list. Those of attempts that lost are deleted.
			if found := must(filepath.Glob(s.dir + "/web/flights/metadata/*.avro")); len(found) != 2*len(strings.Fields(test.files)) {
				t.Errorf("metadata: %v", found)
			}
		})
	}
}

func TestAFailingCatalogLeavesTheFilesOfItsCommits(t *testing.T) {
	s := newSite(t)
	handle := s.open()
	var first atomic.Pointer[http.Request]
	s.on(func(w http.ResponseWriter, r *http.Request) bool {
		if isCommit(r) {
			late := r.Clone(t.Context())
			late.Body = io.NopCloser(bytes.NewReader(must(io.ReadAll(r.Body))))
			first.CompareAndSwap(nil, late)
			catalogtest.Respond(w, 502, "the database is down")
		}
		return isCommit(r)
	})
	_, err := appendOnce(t.Context(), handle, "a")
	if !errors.Is(err, iceberg.ErrOutcomeUnknown) || !strings.Contains(err.Error(), "the database is down") {
		t.Fatal(err)
	}
	s.catalog.ServeHTTP(httptest.NewRecorder(), first.Load())
	if got := s.files(); got != "a" {
		t.Errorf("files: %s", got)
	}
}

func TestConcurrentWritersAddEachFileOnce(t *testing.T) {
	for _, kind := range []string{"rest", "directory"} {
		s := newSite(t)
		options := Options{Catalog: s.url, Table: "web.flights"}
		if kind == "directory" {
			options = Options{To: "file://" + s.dir}
		}
		var writers sync.WaitGroup
		for range 3 {
			handle := must(s.tryOpen(options))
			writers.Go(func() {
				_, err := iceberg.LoadOrCreate(t.Context(), handle, definition())
				for i := 0; i < 8 && err == nil; i++ {
					_, err = appendOnce(t.Context(), handle, fmt.Sprint(i))
				}
				if err != nil {
					t.Error(kind, err)
				}
			})
		}
		writers.Wait()
		table := must(must(s.tryOpen(options)).Load(t.Context()))
		if files := must(table.Files(t.Context(), table.Current())); len(files) != 8 || len(table.Snapshots) != 8 {
			t.Errorf("%s: %d files in %d snapshots", kind, len(files), len(table.Snapshots))
		}
	}
}
