package records

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/textfile"
)

// maxInputLine limits the length of one line of input, which bounds the memory used for input without line breaks. It
// is larger than any record that a cluster with usual settings accepts.
const (
	maxInputLine  = 128 << 20
	inputLineSize = "128 MiB" // maxInputLine as shown in error messages
)

// Input is a source of records. Next returns them in order, and io.EOF after the last record.
type Input interface {
	Next() (*kgo.Record, error)
}

// NewInput returns an Input that parses records from in. format is one of the Format constants or a kgo percent layout.
// With FormatText or a layout, note may be called to warn of a suspicious encoding or line ending; the record is still
// returned. The JSON formats reject invalid UTF-8.
func NewInput(in io.Reader, format string, form TextForm, note func(text string)) (Input, error) {
	switch format {
	case FormatText:
		return newLineInput(in, form, note), nil
	case FormatJSON, FormatJSONLines:
		return newJSONInput(in), nil
	case FormatRaw:
		return &rawInput{in: in}, nil
	}
	return newLayoutInput(in, format, form, note)
}

func newLines(in io.Reader, split bufio.SplitFunc) *bufio.Scanner {
	lines := bufio.NewScanner(in)
	lines.Buffer(make([]byte, 0, 64<<10), maxInputLine)
	lines.Split(split)
	return lines
}

// splitAt returns a function that splits at delimiter. Unlike bufio.ScanLines, it preserves all other bytes.
func splitAt(delimiter []byte) bufio.SplitFunc {
	return func(data []byte, atEOF bool) (int, []byte, error) {
		if end := bytes.Index(data, delimiter); end >= 0 {
			return end + len(delimiter), data[:end], nil
		}
		if atEOF && len(data) > 0 {
			return len(data), data, nil
		}
		return 0, nil, nil
	}
}

// endOf returns the error that stopped a scanner, or io.EOF.
func endOf(lines *bufio.Scanner, read int64) error {
	err := lines.Err()
	if errors.Is(err, bufio.ErrTooLong) {
		return fmt.Errorf("line %d is longer than "+inputLineSize, read+1)
	}
	if err != nil {
		return fmt.Errorf("read line %d: %w", read+1, err)
	}
	return io.EOF
}

// lineInput reads one record per line. The line is the value or, if separator is set, is split into key and value.
type lineInput struct {
	lines     *bufio.Scanner
	separator []byte // nil: the whole line is the value
	read      int64
	note      func(text string) // warns of text that seems misread; nil after that, and if the input may be binary
}

func newLineInput(in io.Reader, form TextForm, note func(text string)) *lineInput {
	if form.Delimiter != nil {
		return &lineInput{lines: newLines(in, splitAt(form.Delimiter)), separator: form.Separator}
	}
	return &lineInput{lines: newLines(liveText(in), bufio.ScanLines), separator: form.Separator, note: note}
}

// utf32Mark is the byte order mark of little-endian UTF-32, which begins like that of UTF-16.
const utf32Mark = "\xff\xfe\x00\x00"

// liveText is textfile.NewReader for input that may arrive line by line. That reader would hold back a first line of
// one letter, so it is left out if the input starts with ASCII.
func liveText(in io.Reader) io.Reader {
	buffered := bufio.NewReader(in)
	switch first, err := buffered.Peek(1); {
	case err == io.EOF: // a terminal reports it only once
		return bytes.NewReader(nil)
	case err == nil && first[0] < utf8.RuneSelf:
		return buffered
	case err == nil && first[0] == utf32Mark[0]:
		if mark, _ := buffered.Peek(len(utf32Mark)); string(mark) == utf32Mark {
			refused, reason := io.Pipe()
			reason.CloseWithError(errors.New("the input is UTF-32: convert it to UTF-8 with iconv"))
			return refused
		}
	}
	return textfile.NewReader(buffered)
}

// doubtAbout returns why the current line may not be the value that the user means, or "".
func (l *lineInput) doubtAbout(line []byte) string {
	switch {
	case !textfile.Valid(line):
		return "is not UTF-8: such text is sent unchanged; convert it with iconv"
	case textfile.HasMark(line):
		return "starts with a byte order mark, which is sent: pass concatenated files separately, each with --input"
	case l.read == 1 && bytes.IndexByte(line, '\r') >= 0:
		return `contains carriage returns, which are sent: if they end lines, use --delimiter '\r'`
	}
	return ""
}

func (l *lineInput) Next() (*kgo.Record, error) {
	if !l.lines.Scan() {
		return nil, endOf(l.lines, l.read)
	}
	l.read++
	record := &kgo.Record{Partition: AnyPartition}
	// Copy the line, because the scanner reuses its buffer. The copy is never nil, so that an empty line does not become a
	// null value.
	line := append([]byte{}, l.lines.Bytes()...)
	if l.note != nil {
		if doubt := l.doubtAbout(line); doubt != "" {
			l.note(fmt.Sprintf("line %d %s", l.read, doubt))
			l.note = nil
		}
	}
	if l.separator == nil {
		record.Value = line
		return record, nil
	}
	key, value, ok := bytes.Cut(line, l.separator)
	if !ok {
		return nil, fmt.Errorf("line %d has no key separator %q", l.read, l.separator)
	}
	record.Key, record.Value = key, value
	return record, nil
}

// rawInput reads the whole input as one value, which may be empty.
type rawInput struct {
	in   io.Reader
	done bool
}

func (r *rawInput) Next() (*kgo.Record, error) {
	if r.done {
		return nil, io.EOF
	}
	r.done = true
	value, err := io.ReadAll(io.LimitReader(r.in, maxInputLine+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("read: %w", err)
	case len(value) > maxInputLine:
		return nil, errors.New("it is longer than " + inputLineSize)
	}
	return &kgo.Record{Partition: AnyPartition, Value: value}, nil
}
