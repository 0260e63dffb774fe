package console

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"
)

//go:embed assets
var assets embed.FS

// Page is the name of the file served for "/".
const Page = "index.html"

// policy is the Content-Security-Policy. It forbids external resources, inline code and framing.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self' data:; " +
	"base-uri 'none'; form-action 'self'; frame-ancestors 'none'"

// file is one of the console's files.
type file struct {
	contentType string
	// plain and gzipped return the file's uncompressed and compressed content.
	plain, gzipped func() (content, error)
}

type content struct {
	data []byte
	etag string
}

// Handler serves the console's files. The last element of the request path selects the file.
type Handler struct {
	files map[string]file
}

// New returns a handler for the embedded files, which are loaded on first use. If checkout is not nil, its files are
// served instead, and are reread for each request.
func New(checkout fs.FS) *Handler {
	reader := func(name string) func() (content, error) {
		if checkout != nil {
			return func() (content, error) { return read(checkout, name) }
		}
		return sync.OnceValues(func() (content, error) { return read(assets, "assets/"+name) })
	}
	h := &Handler{files: map[string]file{}}
	for name, kind := range map[string]string{Page: "html", "app.js": "javascript", "app.css": "css"} {
		h.files[name] = file{"text/" + kind + "; charset=utf-8", reader(name), reader(name + ".gz")}
	}
	return h
}

func read(files fs.FS, name string) (content, error) {
	data, err := fs.ReadFile(files, name)
	sum := sha256.Sum256(data)
	return content{data: data, etag: fmt.Sprintf(`"%x"`, sum[:12])}, err
}

// ServeHTTP responds with a file, or with 304. Browsers always revalidate, so that they never use the script of another
// release.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	header := w.Header()
	header.Set("Content-Security-Policy", policy)
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Referrer-Policy", "no-referrer")
	header.Set("Cache-Control", "no-cache")
	header.Set("Vary", "Accept-Encoding")
	name := Page
	if r.URL.Path != "/" {
		name = path.Base(r.URL.Path)
	}
	asked, known := h.files[name]
	if !known {
		http.NotFound(w, r)
		return
	}
	form, gzipped := asked.plain, takesGzip(r.Header.Get("Accept-Encoding"))
	if gzipped {
		form = asked.gzipped
	}
	found, err := form()
	if err != nil {
		http.Error(w, fmt.Sprintf("%v: run `go generate ./admin/console` to build the files",
			err), http.StatusInternalServerError)
		return
	}
	if gzipped {
		header.Set("Content-Encoding", "gzip")
	}
	header.Set("Content-Type", asked.contentType)
	header.Set("ETag", found.etag)
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(found.data))
}

func takesGzip(acceptEncoding string) bool {
	for coding := range strings.SplitSeq(strings.ToLower(acceptEncoding), ",") {
		name, weight, weighted := strings.Cut(strings.ReplaceAll(coding, " ", ""), ";q=")
		if name == "gzip" {
			q, _ := strconv.ParseFloat(weight, 64) // an invalid weight counts as 0
			return !weighted || q > 0
		}
	}
	return false
}
