package diagnose

import (
	"archive/zip"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// gap is a file or directory that the archive lacks.
type gap struct {
	Path     string `json:"path"`
	Reason   string `json:"reason"`
	Optional bool   `json:"optional"` // the node is not configured to provide it
}

// archive is the zip file. It is safe for concurrent use until close.
type archive struct {
	began time.Time

	mu    sync.Mutex // guards the fields below
	zip   *zip.Writer
	files int
	gaps  []gap
	err   error // the first write error
}

func newArchive(w io.Writer) *archive {
	return &archive{began: time.Now().UTC(), zip: zip.NewWriter(w), gaps: []gap{}}
}

// add stores content, or if err is not nil, records why it is missing.
func (a *archive) add(path string, content []byte, err error) {
	if err != nil {
		a.lacks(gap{Path: path, Reason: err.Error()})
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	w, err := a.zip.CreateHeader(&zip.FileHeader{Name: path, Method: zip.Deflate, Modified: time.Now()})
	if err == nil {
		_, err = w.Write(content)
	}
	a.files, a.err = a.files+1, cmp.Or(a.err, err)
}

// addJSON is like add for a document.
func (a *archive) addJSON(path string, document any, err error) {
	var content bytes.Buffer
	if err == nil {
		err = cli.WriteJSON(&content, document)
	}
	a.add(path, content.Bytes(), err)
}

func (a *archive) lacks(g gap) {
	g.Reason = redactText(g.Reason)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.gaps = append(a.gaps, g)
}

// close adds the summary, and finishes the zip file.
func (a *archive) close() error {
	slices.SortFunc(a.gaps, func(a, b gap) int { return cmp.Compare(a.Path, b.Path) })
	a.addJSON("summary.json", map[string]any{"created": a.began, "client": cli.CurrentVersion(), "missing": a.gaps}, nil)
	closeErr := a.zip.Close()
	if err := cmp.Or(a.err, closeErr); err != nil {
		return fmt.Errorf("write the archive: %w", err)
	}
	return nil
}
