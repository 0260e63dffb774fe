package rowfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/jsonscan"
)

// formatLines is the number of lines examined to detect a text's format.
const formatLines = 20

// namedFormat returns CSV or JSON if a file's extension says so, also before that of a compression. Otherwise it
// returns "".
func namedFormat(name string) string {
	switch contentExtension(name) {
	case ".csv", ".tsv", ".tab", ".psv":
		return CSV
	case ".json", ".jsonl", ".ndjson":
		return JSON
	}
	return ""
}

// contentExtension returns the extension of a name in lower case, after those of compressions are removed.
func contentExtension(name string) string {
	name = strings.ToLower(name)
	for slices.Contains([]string{".gz", ".gzip", ".zst", ".zstd", ".bz2", ".lz4", ".zip"}, path.Ext(name)) {
		name = strings.TrimSuffix(name, path.Ext(name))
	}
	return path.Ext(name)
}

// checkArrayLines fails if a file's name says that each line is a row, but its first line would be split into rows.
func (r *Reader) checkArrayLines(start sample) error {
	if o := &r.options; r.Format != JSON || o.Format != "" || o.Array != "" ||
		!slices.Contains([]string{".jsonl", ".ndjson"}, contentExtension(o.Name)) {
		return nil
	}
	if lines, _ := firstLines(start.text); lines[0][0] != '[' || !jsonscan.Valid(lines[0]) {
		return nil
	}
	return errors.New("its first line is an array: pass --input-format jsonl to take each line as a value, or " +
		"--input-format json to take each element as one")
}

// textFormat returns the format of a text. CSV means only that it is not JSON: checkHeader then asks for evidence.
func (r *Reader) textFormat(start sample) string {
	if r.options.Array != "" {
		return JSON
	}
	if r.options.Format != "" {
		return r.options.Format
	}
	lines, objects := firstLines(start.text)
	switch {
	case len(lines) == 0:
		return CSV
	case lines[0][0] == '[' && len(lines) > 1 && jsonscan.Valid(lines[0]) && secondSign(lines[0]) != '{':
		return JSONLines
	case lines[0][0] == '[' && startsArray(lines[0], start.text):
		return JSON
	case 2*objects >= len(lines), r.areScalars(lines):
		return JSONLines
	case lines[0][0] != '{' || strings.IndexByte("\x00\"'}", secondSign(lines[0])) < 0:
		return CSV
	case objects > 0 || valueEnd(lines[0]) == len(lines[0]):
		return JSONLines
	}
	return JSON
}

// firstLines returns the first lines that are neither blank nor comments, and how many of them consist of one whole
// object. It counts those only up to half of all.
func firstLines(head []byte) (lines [][]byte, objects int) {
	half := (min(countLines(head)+1, formatLines) + 1) / 2
	for line := range bytes.Lines(head) {
		if row := splitJSONLine(line, true).row; len(row) > 0 {
			if objects < half && line[0] == '{' && jsonscan.Valid(line) {
				objects++
			}
			if lines = append(lines, row); len(lines) == formatLines {
				break
			}
		}
	}
	return lines, objects
}

func secondSign(line []byte) byte { return jsonscan.ByteAt(line, jsonscan.SkipSpace(line, 1)) }

// startsArray tells an array from other text whose first line starts with a bracket, such as a log.
func startsArray(first, text []byte) bool {
	if jsonscan.Valid(first) || strings.IndexByte("\x00{[\"", secondSign(first)) >= 0 {
		return true
	}
	for decoder := json.NewDecoder(bytes.NewReader(text)); ; {
		if err := decoder.Decode(new(json.RawMessage)); err != nil {
			return err == io.EOF || errors.Is(err, io.ErrUnexpectedEOF)
		}
	}
}

// areScalars reports whether lines that do not start an object or an array are JSON Lines. A table with one column can
// look the same, so a first line that could be its header needs the file's name as evidence.
func (r *Reader) areScalars(lines [][]byte) bool {
	valid := 0
	for _, line := range lines {
		if jsonscan.Valid(line) {
			valid++
		}
	}
	if r.claimed() == JSON {
		return lines[0][0] != '{' && 2*valid > len(lines)
	}
	return r.claimed() == "" && valid == len(lines) && lines[0][0] != '"'
}

// claimed returns CSV or JSON if a flag for CSV or the file's name suggests that format, and otherwise "".
func (r *Reader) claimed() string {
	if o := &r.options; o.Delimiter != 0 || o.HeaderLine != 0 || len(o.Columns) > 0 {
		return CSV
	}
	return namedFormat(r.options.Name)
}

// unknownFormat returns the error for a text without evidence of a format. saw says what is wrong with it.
func unknownFormat(saw string) error {
	return fmt.Errorf("its format is unclear: %s. Pass --input-format lines to take each line as a value, "+
		"--input-format jsonl for a JSON value in each line, or --input-format csv for a table with a header; "+
		"--columns A,B names the columns of a table without one, and --delimiter sets its delimiter", saw)
}
