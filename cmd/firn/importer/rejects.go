package importer

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"unicode/utf8"

	"github.com/firnlog/firn/table/archive"
	"github.com/firnlog/firn/table/rowfile"
)

// rejectedRow is one JSON line of a .rejected file: an input row that could not be imported, and the reason.
type rejectedRow struct {
	Line   int64  `json:"line,omitempty"`
	Row    int64  `json:"row,omitempty"`
	Reason string `json:"reason"`
	Text   string `json:"text,omitempty"`
	Base64 []byte `json:"base64,omitempty"` // replaces Text if the row is not valid UTF-8
}

func newRejectedRow(reader *rowfile.Reader, row *rowfile.Row, reason error) rejectedRow {
	r := rejectedRow{Row: row.Number, Reason: reason.Error(), Base64: row.Text}
	if reader.Unit() == "line" {
		r.Line, r.Row = row.Number, 0
	}
	if utf8.Valid(row.Text) {
		r.Text, r.Base64 = string(row.Text), nil
	}
	return r
}

func (r rejectedRow) number() int64 { return max(r.Line, r.Row) }

// rejects is the .rejected file that collects the rejected rows of one input. It is created on the first write.
type rejects struct {
	name string
	file *os.File
	size int64
	// cutSum is the checksum of the last row while progress.cut leaves that out.
	cutSum uint32
}

// rejectedName returns the name of the file for an input's rejected rows. folder is that of --rejected.
func rejectedName(in *input, folder string) string {
	own, name := filepath.Split(in.name)
	switch {
	case folder != "" || in.stream != nil || in.remote():
		name += "." + in.tag() // several inputs with the same name may write their rejected rows to this directory
	case in.format == rowfile.Parquet:
		folder, name = own, "_"+name // tools that read a directory of Parquet files skip names that start with an underscore
	default:
		folder = own
	}
	return filepath.Join(folder, name+archive.RejectedSuffix)
}

// write appends rows, and returns the file's size before and after the last of them. The first call discards everything
// after the first keep bytes, which removes rows that a crashed run wrote but did not commit.
func (r *rejects) write(rows []rejectedRow, keep int64) (before, after int64, err error) {
	if r.file == nil {
		if err := r.open(keep); err != nil {
			return 0, 0, err
		}
	}
	var lines bytes.Buffer
	encoder := json.NewEncoder(&lines)
	encoder.SetEscapeHTML(false)
	for _, row := range rows {
		before = r.size + int64(lines.Len())
		if err := encoder.Encode(row); err != nil {
			return 0, 0, err
		}
	}
	n, err := r.file.WriteAt(lines.Bytes(), r.size)
	r.size += int64(n)
	return before, r.size, err
}

func (r *rejects) open(keep int64) (err error) {
	if err := os.MkdirAll(filepath.Dir(r.name), 0o755); err != nil {
		return err
	}
	// Only the owner may read the file, because the rows may be confidential.
	if r.file, err = os.OpenFile(r.name, os.O_WRONLY|os.O_CREATE, 0o600); err != nil {
		return err
	}
	info, err := r.file.Stat()
	if err != nil {
		return err
	}
	r.size = min(keep, info.Size())
	return r.file.Truncate(r.size)
}

func (r *rejects) sync() error {
	if r.file == nil {
		return nil
	}
	return r.file.Sync()
}

func (r *rejects) close() {
	if r.file != nil {
		r.file.Close()
		r.file = nil
	}
}
