package produce

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/query/records"
)

// standardInput is the file argument that means stdin.
const standardInput = "-"

// inputFiles reads several inputs in sequence, parsing each one separately.
type inputFiles struct {
	names   []string
	stdin   io.Reader
	open    func(in io.Reader, note func(text string)) (records.Input, error)
	note    func(text string) // prints a warning; set to nil after the first, to avoid repeating it for each file
	current records.Input     // nil until the next input is opened
	file    io.Closer         // the open file; nil for standard input
}

func (f *inputFiles) Next() (*kgo.Record, error) {
	for len(f.names) > 0 {
		if f.current == nil {
			if err := f.openNext(); err != nil {
				return nil, err
			}
		}
		record, err := f.current.Next()
		if err == nil {
			return record, nil
		}
		name, isFile := f.names[0], f.file != nil
		f.close()
		if errors.Is(err, io.EOF) {
			continue
		}
		f.names = nil
		if isFile {
			err = fmt.Errorf("%s: %w", name, err)
		}
		return nil, err
	}
	return nil, io.EOF
}

func (f *inputFiles) openNext() error {
	in := f.stdin
	if name := f.names[0]; name != standardInput {
		file, err := os.Open(name)
		if err != nil {
			return fmt.Errorf("--input: %w", err)
		}
		in, f.file = file, file
	}
	var err error
	f.current, err = f.open(in, f.tell)
	return err
}

// tell reports the first warning about the input, and drops later ones.
func (f *inputFiles) tell(text string) {
	if f.note == nil {
		return
	}
	if f.file != nil {
		text = f.names[0] + ": " + text
	}
	f.note(text)
	f.note = nil
}

func (f *inputFiles) close() {
	if f.file != nil {
		f.file.Close()
	}
	f.current, f.file, f.names = nil, nil, f.names[1:]
}
