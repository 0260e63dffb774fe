package importer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/firnlog/firn/table/rowfile"
)

// input is a source of rows that is imported as a unit: a file, a stream, or all the per-day files that `firn export`
// wrote for one offset range.
type input struct {
	name      string
	files     []string // empty for a stream, which can be read only once
	stream    func() (io.ReadCloser, error)
	warning   string // a warning for the user if the file belongs to a Delta Lake, Hudi or Iceberg table
	constants []rowfile.Constant

	reader *rowfile.Reader // nil while the input is closed
	source io.Closer       // the reader's underlying source
}

// findInputs expands the arguments to inputs, in argument order. Files written by `firn export` come last, sorted by
// name.
func findInputs(args []string, stdin io.Reader) ([]*input, error) {
	exportedName := regexp.MustCompile(`^[0-9a-f]{32}-\d+-(g\d+-)?\d{20}-\d{20}\.parquet$`)
	var inputs, exported []*input
	seen, ranges := map[string]bool{}, map[string]*input{}
	tables := managedTables{}
	for _, arg := range args {
		if stream := streamOf(arg, stdin); stream != nil {
			if !seen[arg] {
				inputs, seen[arg] = append(inputs, stream), true
			}
			continue
		}
		names, err := expand(arg)
		if err != nil {
			return nil, err
		}
		warning, err := tables.check(arg, names)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			in := &input{name: name, files: []string{name}, warning: warning}
			if name, err = filepath.Abs(name); err != nil {
				return nil, err
			}
			withoutDay := name
			if folder := filepath.Dir(name); strings.HasPrefix(filepath.Base(folder), "day=") {
				withoutDay = filepath.Join(filepath.Dir(folder), "day=", filepath.Base(name))
			}
			switch same := ranges[withoutDay]; {
			case seen[name]:
			case !exportedName.MatchString(filepath.Base(name)):
				inputs = append(inputs, in)
			case same != nil:
				same.files = append(same.files, in.name)
			default:
				exported, ranges[withoutDay] = append(exported, in), in
			}
			seen[name] = true
		}
	}
	for _, in := range exported {
		slices.Sort(in.files)
	}
	slices.SortStableFunc(exported, func(a, b *input) int {
		return strings.Compare(filepath.Base(a.name), filepath.Base(b.name))
	})
	return append(inputs, exported...), nil
}

// addDirectoryFields sets each input's constant fields from the NAME=VALUE directories in its path, such as year=2013,
// unless --no-directory-fields is set.
func (r *request) addDirectoryFields(inputs []*input) {
	if r.noDirectoryFields {
		return
	}
	files := make([]string, len(inputs))
	for i, in := range inputs {
		if len(in.files) == 1 {
			files[i] = in.name
		}
	}
	for i, constants := range rowfile.DirectoryFields(files, r.reading.Types) {
		inputs[i].constants = constants
	}
}

// streamOf returns an input if arg is "-" for standard input, or names a special file such as a pipe or a device.
// Otherwise it returns nil.
func streamOf(arg string, stdin io.Reader) *input {
	if arg == "-" {
		return &input{name: "stdin", stream: func() (io.ReadCloser, error) { return io.NopCloser(stdin), nil }}
	}
	if info, err := os.Stat(arg); err != nil || info.IsDir() || info.Mode().IsRegular() {
		return nil
	}
	return &input{name: arg, stream: func() (io.ReadCloser, error) { return os.Open(arg) }}
}

// expand lists the files for a file name, directory or glob pattern.
func expand(arg string) ([]string, error) {
	root, pattern := arg, []string{"**"}
	switch info, err := os.Stat(arg); {
	case err == nil && !info.IsDir():
		return []string{arg}, nil
	case err == nil:
	case strings.Contains(arg, "://"):
		return nil, errors.New("import reads local files, not URLs: download the files first")
	case !strings.ContainsAny(arg, "*?["):
		return nil, err
	default:
		root, _ = filepath.Split(arg[:strings.IndexAny(arg, "*?[")])
		pattern = strings.Split(filepath.ToSlash(filepath.Clean(arg[len(root):])), "/")
	}
	names, err := match(filepath.Clean(root), pattern)
	if err == nil && len(names) == 0 {
		return nil, fmt.Errorf("%s: no files found", arg)
	}
	slices.Sort(names)
	return names, err
}

// match returns the files below folder that match the pattern's path elements, or are in a matching directory. It skips
// .rejected files and, like Spark, names that begin with _ or a dot. It does not follow links to directories, which
// could form a cycle.
func match(folder string, pattern []string) ([]string, error) {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return nil, err
	}
	var names []string
	rest := pattern[1:]
	switch {
	case len(rest) == 0:
		rest = []string{"**"}
	case pattern[0] == "**":
		if names, err = match(folder, rest); err != nil {
			return nil, err
		}
		rest = pattern
	}
	for _, entry := range entries {
		fits, err := filepath.Match(pattern[0], entry.Name())
		if err != nil {
			return nil, fmt.Errorf("%s: %w", pattern[0], err)
		}
		switch name := filepath.Join(folder, entry.Name()); {
		case !fits || strings.ContainsAny(entry.Name()[:1], "_.") || strings.HasSuffix(name, rejectedSuffix):
		case entry.IsDir():
			below, err := match(name, rest)
			if err != nil {
				return nil, err
			}
			names = append(names, below...)
		case len(pattern) == 1 && entry.Type()&^fs.ModeSymlink == 0:
			names = append(names, name)
		}
	}
	return names, nil
}

func (in *input) open(ctx context.Context, options rowfile.Options) (err error) {
	var source io.ReadCloser
	switch {
	case in.reader != nil:
		return nil
	case len(in.files) > 1:
		in.reader, err = rowfile.OpenDays(in.files, rowfile.OpenFile, options)
		return err
	case in.stream != nil:
		source = interruptible(ctx, in.stream)
	default:
		if source, err = os.Open(in.name); err != nil {
			return err
		}
	}
	in.source, options.Constants = source, in.constants
	if in.reader, err = rowfile.Open(source, options); err == nil && in.reader.Exported {
		in.constants = nil
	}
	return err
}

// interruptible returns a reader for a stream whose reads fail once ctx ends. A blocking read of the stream itself
// cannot be interrupted, so it runs in a separate goroutine, which may stay blocked until the process exits.
func interruptible(ctx context.Context, open func() (io.ReadCloser, error)) io.ReadCloser {
	reader, writer := io.Pipe()
	stop := context.AfterFunc(ctx, func() { _ = writer.CloseWithError(ctx.Err()) })
	go func() {
		defer stop()
		stream, err := open()
		if err == nil {
			_, err = io.Copy(writer, stream)
			_ = stream.Close()
		}
		_ = writer.CloseWithError(err)
	}()
	return reader
}

// interrupt aborts a pending read by closing the source.
func (in *input) interrupt() {
	if in.source != nil {
		in.source.Close()
	}
}

func (in *input) close() {
	if in.reader != nil {
		in.reader.Close()
	}
	in.interrupt()
	in.reader, in.source = nil, nil
}
