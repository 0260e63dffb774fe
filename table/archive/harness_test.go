package archive

import (
	"bytes"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"

	"go.uber.org/goleak"

	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// world is a Finder with a mock bucket, in fake time.
type world struct {
	*objectstoretest.Archive
	t      *testing.T
	scheme string
	finder *Finder
}

func on(t *testing.T, scheme string, run func(*testing.T, world)) {
	mock := objectstoretest.NewArchive(t)
	synctest.Test(t, func(t *testing.T) {
		finder := &Finder{transport: mock}
		defer finder.Close()
		run(t, world{mock, t, scheme, finder})
	})
}

func onEachStore(t *testing.T, run func(*testing.T, world)) {
	for _, scheme := range []string{"s3", "minio", "azure", "gs"} {
		t.Run(scheme, func(t *testing.T) { on(t, scheme, run) })
	}
}

// putNames stores objects that contain their keys.
func (w world) putNames(keys ...string) {
	for _, key := range keys {
		w.Put(key, []byte(key))
	}
}

func (w world) find(key string) []*File {
	w.t.Helper()
	files, _, err := w.finder.Find(w.t.Context(), w.URL(w.scheme, key))
	must(w.t, err)
	return files
}

func (w world) wantKeys(key string, want ...string) {
	w.t.Helper()
	wantNames(w.t, key, w.find(key), w.scheme+"://archive/", want...)
}

func (w world) wantFailure(key string, want ...string) {
	w.t.Helper()
	_, _, err := w.finder.Find(w.t.Context(), w.URL(w.scheme, key))
	wantError(w.t, err, want...)
}

func wantNames(t *testing.T, arg string, files []*File, prefix string, want ...string) {
	t.Helper()
	var got []string
	for _, file := range files {
		got = append(got, strings.TrimPrefix(file.Name, prefix))
	}
	if strings.Join(got, "|") != strings.Join(want, "|") {
		t.Errorf("%s: found %q, want %q", arg, got, want)
	}
}

func wantError(t *testing.T, err error, want ...string) {
	t.Helper()
	for _, text := range want {
		if err == nil || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), "topsecret") ||
			strings.Contains(err.Error(), "firn.object.store") {
			t.Errorf("got the error %v, want %q", err, text)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func opened(t *testing.T, file *File) Content {
	t.Helper()
	content, err := file.Open(t.Context())
	must(t, err)
	t.Cleanup(func() { must(t, content.Close()) })
	return content
}

// wantContent reads a file to its end.
func wantContent(t *testing.T, file *File, want []byte) {
	t.Helper()
	content, err := file.Open(t.Context())
	must(t, err)
	defer content.Close()
	if size := content.Size(); size != int64(len(want)) || size != file.Size {
		t.Fatalf("%s has %d bytes, and %d when open; want %d", file.Name, file.Size, size, len(want))
	}
	rest := &expected{want}
	if _, err := io.Copy(rest, content); err != nil || len(rest.bytes) > 0 {
		t.Fatalf("%s: %d bytes before the end: %v", file.Name, len(rest.bytes), err)
	}
}

// expected is a writer that accepts only certain bytes.
type expected struct{ bytes []byte }

func (e *expected) Write(p []byte) (int, error) {
	if !bytes.HasPrefix(e.bytes, p) {
		return 0, io.ErrShortWrite
	}
	e.bytes = e.bytes[len(p):]
	return len(p), nil
}

func randomBytes(seed byte, size int) []byte {
	data := make([]byte, size)
	rand.NewChaCha8([32]byte{seed}).Read(data)
	return data
}
