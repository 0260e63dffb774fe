package importer

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/firnlog/firn/table/archive"
	"github.com/firnlog/firn/table/rowfile"
)

// input is a source of rows that is imported as a unit: a file, a stream, a sink's file with its keys and headers, or
// all the per-day files that `firn export` wrote for one offset range.
type input struct {
	name      string
	argument  int     // the index of the argument that names it; after all others for the files of an export
	files     []*file // empty for a stream, which can be read only once
	stream    func() (io.ReadCloser, error)
	sink      *sinkFile // nil unless the layout is that of a sink
	warning   string    // a warning for the user if the file belongs to a Delta Lake, Hudi or Iceberg table
	constants []rowfile.Constant
	format    string // empty until the input has been opened

	fingerprint
	twin    *input           // an earlier input of this run that is the same file, and stands for this one
	opening *opening         // nil unless its first rows have been read to find its entry
	oldName string           // the name of the content in a version 1 position; empty if it cannot have one
	sums    map[int64]uint32 // the results of sumRows, by row
	lines   map[int64]line   // the last row of each sum, if it is a line of text
	placement
	at, committed progress // after the last row sent, and in the last commit
	firstStart    *int64   // after a retry, the records at which the first attempt started
	notes         []string // warnings and parsing decisions about this input, for the command's result
	doubts        []rowfile.Doubt

	reader  *rowfile.Reader // nil while the input is closed
	sources []io.Closer     // what the reader reads from
}

// file is a local file or an object.
type file struct {
	*archive.File
	kept []byte // the content of a small local file, so that it is read only once; otherwise nil
}

type keptContent struct{ *bytes.Reader }

func (keptContent) Close() error { return nil }

func (f *file) open(ctx context.Context) (archive.Content, error) {
	if f.kept != nil {
		return keptContent{bytes.NewReader(f.kept)}, nil
	}
	return f.Open(ctx)
}

func (in *input) remote() bool { return len(in.files) > 0 && in.files[0].Remote() }

func (in *input) size() (bytes int64) {
	for _, f := range in.files {
		bytes += f.Size
	}
	return bytes
}

// fetchAhead starts to download the objects of the inputs in this order.
func fetchAhead(ctx context.Context, inputs []*input) (stop func()) {
	var objects []*archive.File
	for _, in := range inputs {
		if in.remote() && (len(in.files) == 1 || in.sink != nil) {
			for _, f := range in.files {
				objects = append(objects, f.File)
			}
		}
	}
	return archive.FetchAhead(ctx, objects)
}

// findInputs expands the arguments to inputs, in argument order and then in byte order. Files written by `firn export`
// come last, sorted by name.
func findInputs(ctx context.Context, finder *archive.Finder, args []string, stdin io.Reader) ([]*input, error) {
	exportedName := regexp.MustCompile(`^[0-9a-f]{32}-\d+-(g\d+-)?\d{20}-\d{20}\.parquet$`)
	var inputs, exported []*input
	seen, ranges := map[string]bool{}, map[string]*input{}
	for n, arg := range args {
		if stream := streamOf(arg, stdin); stream != nil {
			stream.argument = n
			if !seen[arg] {
				inputs, seen[arg] = append(inputs, stream), true
			}
			continue
		}
		found, warning, err := finder.Find(ctx, arg)
		if err != nil {
			return nil, err
		}
		for _, f := range found {
			in, path := &input{name: f.Name, argument: n, files: []*file{{File: f}}, warning: warning}, f.Path()
			if seen[path] {
				continue
			}
			seen[path] = true
			if !strings.HasSuffix(path, ".parquet") || !exportedName.MatchString(filepath.Base(path)) {
				inputs = append(inputs, in)
				continue
			}
			if folder := filepath.Dir(path); strings.HasPrefix(filepath.Base(folder), "day=") {
				path = filepath.Join(filepath.Dir(folder), "day=", filepath.Base(path))
			}
			if same := ranges[path]; same != nil {
				same.files = append(same.files, in.files...)
			} else {
				in.argument, exported, ranges[path] = exportArgument, append(exported, in), in
			}
		}
	}
	for _, in := range exported {
		slices.SortFunc(in.files, func(a, b *file) int { return strings.Compare(a.Name, b.Name) })
	}
	slices.SortStableFunc(exported, func(a, b *input) int {
		return strings.Compare(filepath.Base(a.name), filepath.Base(b.name))
	})
	return append(inputs, exported...), nil
}

// noteLeftOut names what the directories and patterns have skipped, unless another argument names it.
func (j *job) noteLeftOut() {
	named := map[string]bool{}
	for _, arg := range j.arguments {
		named[filepath.Clean(arg)] = true
	}
	j.skipped = slices.DeleteFunc(j.finder.TakeSkipped(), func(name string) bool { return named[filepath.Clean(name)] })
	if len(j.skipped) > 0 {
		j.note(archive.DescribeSkipped(j.skipped))
	}
}

// exportArgument is the argument of the files of `firn export`.
const exportArgument = 1 << 30

// sortNaturally sorts the files of each argument so that 9.json precedes 10.json. Those of an export keep their order.
func sortNaturally(inputs []*input) {
	slices.SortStableFunc(inputs, func(a, b *input) int {
		if a.argument != b.argument || a.argument == exportArgument {
			return cmp.Compare(a.argument, b.argument)
		}
		return archive.CompareNatural(a.name, b.name)
	})
}

// addDirectoryFields sets each input's constant fields from the NAME=VALUE directories in its path, such as year=2013,
// unless --no-directory-fields is set or the rows are plain lines.
func (r *request) addDirectoryFields(inputs []*input) {
	if r.noDirectoryFields || r.reading.Format == rowfile.Lines {
		return
	}
	files := make([]string, len(inputs))
	for i, in := range inputs {
		if len(in.files) == 1 && in.argument != exportArgument {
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

// open creates the input's reader, unless it has one.
func (in *input) open(ctx context.Context, options rowfile.Options) (err error) {
	var source archive.Content
	options.Name = in.name
	if options.Format == "" && in.format == rowfile.CSV && in.start.row > 0 {
		options.Format = in.format // the run that began the file has settled that
	}
	options.Constants = in.constants
	switch {
	case in.reader != nil:
		return nil
	case in.sink != nil:
		in.reader, err = in.openSink(ctx, options)
	case len(in.files) > 1:
		in.reader, err = in.openDays(ctx, options)
	case in.stream != nil:
		stream := interruptible(ctx, in.stream)
		in.sources = append(in.sources, stream)
		in.reader, err = rowfile.Open(stream, options)
	default:
		if source, err = in.source(ctx, in.files[0]); err == nil {
			in.reader, err = rowfile.Open(source, options)
		}
	}
	if err == nil {
		in.format = in.reader.Format
	}
	return err
}

// source opens one of the input's files until the input is closed.
func (in *input) source(ctx context.Context, f *file) (archive.Content, error) {
	content, err := f.open(ctx)
	if err != nil {
		return nil, err
	}
	in.sources = append(in.sources, content)
	return content, nil
}

func (in *input) openDays(ctx context.Context, options rowfile.Options) (*rowfile.Reader, error) {
	names, files := make([]string, len(in.files)), map[string]*file{}
	for i, f := range in.files {
		names[i], files[f.Name] = f.Name, f
	}
	open := func(name string) (rowfile.RandomAccess, error) { return files[name].open(ctx) }
	return rowfile.OpenDays(names, open, options)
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
	for _, source := range in.sources {
		source.Close()
	}
}

func (in *input) close() {
	if in.reader != nil {
		in.reader.Close()
	}
	in.interrupt()
	in.reader, in.sources = nil, nil
}
