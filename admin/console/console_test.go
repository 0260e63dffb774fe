package console

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
)

var paths = []string{"/", "/console/app.js", "/console/app.css"}

func get(h *Handler, path string, headers ...string) *httptest.ResponseRecorder {
	request := httptest.NewRequest(http.MethodGet, path, http.NoBody)
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	recorder := httptest.NewRecorder()
	h.ServeHTTP(recorder, request)
	return recorder
}

func TestEachFileComesPlainOrGzippedAndOnlyOnce(t *testing.T) {
	h := New(nil)
	for _, path := range paths {
		plain, packed := get(h, path), get(h, path, "Accept-Encoding", "br, gzip")
		reader, err := gzip.NewReader(packed.Body)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		unpacked, _ := io.ReadAll(reader)
		if plain.Code != http.StatusOK || len(unpacked) == 0 || !bytes.Equal(unpacked, plain.Body.Bytes()) {
			t.Errorf("%s: %d, %d bytes, %d unpacked", path, plain.Code, plain.Body.Len(), len(unpacked))
		}
		if plain.Header().Get("Content-Encoding") != "" || packed.Header().Get("Content-Encoding") != "gzip" {
			t.Errorf("%s: %v, %v", path, plain.Header(), packed.Header())
		}
		etag := plain.Header().Get("ETag")
		if again := get(h, path, "If-None-Match", etag); again.Code != http.StatusNotModified {
			t.Errorf("%s with its ETag: %d", path, again.Code)
		}
		if other := get(h, path, "If-None-Match", etag, "Accept-Encoding", "gzip"); other.Code != http.StatusOK {
			t.Errorf("%s with the ETag of its other form: %d", path, other.Code)
		}
		for name, want := range map[string]string{
			"Content-Security-Policy": "default-src 'none'; script-src 'self';", "X-Content-Type-Options": "nosniff",
			"Referrer-Policy": "no-referrer", "Cache-Control": "no-cache", "Content-Type": "text/", "Vary": "Accept-Encoding",
		} {
			if got := packed.Header().Get(name); !strings.HasPrefix(got, want) {
				t.Errorf("%s: %s is %q", path, name, got)
			}
		}
	}
}

func TestGzipIsForThoseWhoTakeIt(t *testing.T) {
	for header, want := range map[string]bool{
		"": false, "br": false, "gzip": true, "deflate, GZIP;q=0.5": true, "gzip; q=0": false, "gzip;q=0.000, br": false,
	} {
		if got := takesGzip(header); got != want {
			t.Errorf("%q: %v", header, got)
		}
	}
}

func TestACheckoutIsReadAnewAndNothingElseOfIt(t *testing.T) {
	checkout := fstest.MapFS{"app.js": {Data: []byte("one")}, "notes.txt": {Data: []byte("private")}}
	h := New(checkout)
	etag := get(h, "/console/app.js").Header().Get("ETag")
	checkout["app.js"].Data = []byte("two")
	if got := get(h, "/console/app.js", "If-None-Match", etag); got.Body.String() != "two" {
		t.Errorf("after a change: %d %q", got.Code, got.Body)
	}
	if got := get(h, "/console/notes.txt"); got.Code != http.StatusNotFound {
		t.Errorf("another file: %d %q", got.Code, got.Body)
	}
	if got := get(h, "/"); got.Code != http.StatusInternalServerError || !strings.Contains(got.Body.String(), "go generate") {
		t.Errorf("a missing file: %d %q", got.Code, got.Body)
	}
}

func TestAllOfItStaysWithinItsBudget(t *testing.T) {
	const budget = 120_000
	total := 0
	for _, path := range paths {
		total += get(New(nil), path, "Accept-Encoding", "gzip").Body.Len()
	}
	t.Logf("%d bytes with gzip", total)
	if total > budget {
		t.Errorf("the console has %d bytes with gzip, and may have %d", total, budget)
	}
}

// markup finds the ways in which a string becomes markup or code, and those in which a page leaves its origin.
var markup = regexp.MustCompile(`(?i:(inner|outer|adjacent)HTML|setHTML|parseHTML|srcdoc)|DOMParser|ContextualFragment|` +
	`document\.write|\beval\b|new Function|javascript:|(src|href|action)=\{?["'` + "`" + `](https?:)?//|url\(["']?(https?:)?//`)

func TestTheSourceMakesNoMarkupOfText(t *testing.T) {
	const maxLines = 300
	files := 0
	err := filepath.WalkDir("source", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.Name() == "vendor":
			return fs.SkipDir
		case entry.IsDir() || entry.Name() == "view.ts":
			return nil
		}
		text, err := os.ReadFile(name)
		lines := strings.Split(strings.TrimSpace(string(text)), "\n")
		files++
		if len(lines) > maxLines {
			t.Errorf("%s has %d lines, and may have %d", name, len(lines), maxLines)
		}
		for number, line := range lines {
			if found := markup.FindString(line); found != "" {
				t.Errorf("%s:%d: %s: users' text stays text, and nothing comes from elsewhere", name, number+1, found)
			}
		}
		return err
	})
	if err != nil || files == 0 {
		t.Fatalf("%d files: %v", files, err)
	}
}

func TestLibrariesAreAsTheyWerePublished(t *testing.T) {
	const folder = "source/vendor"
	listed, err := os.ReadFile(folder + "/SHA256SUMS")
	if err != nil {
		t.Fatal(err)
	}
	names, _ := filepath.Glob(folder + "/*/*")
	for _, name := range names {
		data, err := os.ReadFile(name)
		line := fmt.Sprintf("%x  %s\n", sha256.Sum256(data), strings.TrimPrefix(filepath.ToSlash(name), folder+"/"))
		if err != nil || !strings.Contains(string(listed), line) {
			t.Errorf("%s is not what %s/renew.sh has put there (%v)", name, folder, err)
		}
	}
	if want := strings.Count(string(listed), "\n"); len(names) != want || want == 0 {
		t.Errorf("%d files, %d checksums", len(names), want)
	}
}
