package rowfile

import (
	"archive/zip"
	"bufio"
	"compress/bzip2"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

const (
	// maxPackings limits the layers of compression or archiving, to guard against archives that contain themselves. More
	// than one is allowed because downloads may be compressed twice.
	maxPackings = 3
	// tarMagicAt is the byte offset of the magic string in a tar header.
	tarMagicAt = 257
	tarMagic   = "ustar"
)

// Open reads the start of in and detects its format. The caller must close in after closing the Reader. Parquet and zip
// need random access, so they are copied to a temporary file unless in is a RandomAccess or a regular file, with no
// outer compression.
func Open(in io.Reader, options Options) (*Reader, error) {
	r := newReader(options)
	err := r.open(in)
	if err == nil && options.Dumps == RequireDumps && !r.Dump {
		err = errNoDump
	}
	if err != nil {
		r.Close()
		return nil, err
	}
	if !r.Exported {
		r.prepareConstants()
	}
	return r, nil
}

func newReader(options Options) *Reader {
	if options.Cache == nil {
		options.Cache = new(Cache)
	}
	return &Reader{options: options}
}

func (r *Reader) open(in io.Reader) error {
	if file, ok := in.(RandomAccess); ok {
		r.size = int(min(file.Size(), sampleBytes))
	}
	for layer := range maxPackings + 1 {
		buffered := bufio.NewReader(in)
		head, err := buffered.Peek(tarMagicAt + len(tarMagic) + 1)
		if err != nil && err != io.EOF {
			return fmt.Errorf("%s: %w", placeAfter(head), damaged(err))
		}
		begins := func(magic string) bool { return len(head) >= len(magic) && string(head[:len(magic)]) == magic }
		switch {
		case layer > 0 && r.sink != nil && r.sink.text == Bytes: // the first value may start like anything
			return r.openSinkLines(buffered)
		case begins("\x1f\x8b"):
			in, err = r.unpackGzip(buffered)
		case begins("\x28\xb5\x2f\xfd"), begins("\x50\x2a\x4d\x18"):
			in, err = r.unpackZstd(buffered)
		case begins("BZh") && strings.Index(string(head), "1AY&SY") == len("BZh9"):
			in, err = bzip2.NewReader(buffered), nil
		case begins("\x04\x22\x4d\x18"):
			in, err = lz4.NewReader(buffered), nil
		case begins("PK\x03\x04"):
			in, err = r.unpackZip(in, buffered)
		default:
			return r.openUnpacked(in, buffered, string(head))
		}
		if err != nil {
			return fmt.Errorf("unpack, before line 1: %w", damaged(err))
		}
	}
	return fmt.Errorf("it is compressed or archived more than %d times: unpack it first", maxPackings)
}

// openUnpacked opens in, whose start has been read into buffered and begins with head.
func (r *Reader) openUnpacked(in io.Reader, buffered *bufio.Reader, head string) error {
	switch detect := r.options.Format == ""; {
	case detect && strings.HasPrefix(head, "PAR1"):
		file, err := r.seekable(in, buffered)
		if err != nil {
			return err
		}
		return r.openParquet(file)
	case detect && strings.HasPrefix(head, avroMagic):
		return r.openAvro(buffered)
	case r.sink != nil && r.sink.binary, r.sink != nil && r.sink.compressed && head == "" && len(r.closers) == 0:
		return errors.New("the file is truncated or corrupt at byte 0: it does not start as its extension requires")
	case r.sink != nil:
		return r.openSinkLines(buffered)
	}
	if err := foreignFormat(head); err != nil && (err != errMarkup || r.options.Format != Lines) {
		return err
	}
	return r.openText(buffered)
}

// ErrCorrupt reports damage that a decompressor notices late, so that rows which were already returned may be wrong.
var ErrCorrupt = errors.New("the file is corrupt at or before this place")

func damaged(err error) error {
	if errors.Is(err, gzip.ErrChecksum) || errors.Is(err, zstd.ErrCRCMismatch) || errors.Is(err, zip.ErrChecksum) ||
		errors.As(err, new(flate.CorruptInputError)) {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("the file is truncated: %w", err)
	}
	return err
}

var (
	errSpreadsheet = errors.New("it is a spreadsheet or another office document: save the sheet as CSV")
	errMarkup      = errors.New("it is HTML or XML, not CSV, JSON or Parquet: --input-format lines takes each line as " +
		"a value")
)

// foreignFormat returns an error with advice if head starts a known but unsupported format.
func foreignFormat(head string) error {
	begins := func(magic string) bool { return strings.HasPrefix(head, magic) }
	lower := strings.ToLower(strings.TrimSpace(head))
	switch {
	case begins("\xfd7zXZ"):
		return errors.New("it is compressed with xz: decompress it first with xz -d")
	case begins("7z\xbc\xaf"), begins("Rar!\x1a"),
		strings.LastIndex(head, "\x00"+tarMagic) == tarMagicAt-1:
		return errors.New("it is a tar, 7z or rar archive: unpack it, and import the directory")
	case begins("PARE") && strings.ContainsFunc(head, func(r rune) bool { return r < '\t' }):
		// Control bytes rule out a CSV header that starts with "PARE".
		return errEncrypted
	case begins("\xd0\xcf\x11\xe0"):
		return errSpreadsheet
	case begins(avroMagic):
		return errors.New("it is an Avro file, which is read only if no format is specified")
	case begins("ARROW1\x00"), begins("SQLite format 3"):
		return errors.New("it is an Arrow or SQLite file: convert it to Parquet, Avro, CSV or JSON")
	case strings.HasPrefix(lower, "<?xml"), strings.HasPrefix(lower, "<!doctype"), strings.HasPrefix(lower, "<html"):
		return errMarkup
	}
	return nil
}

// unpackZip opens the only file of an archive.
func (r *Reader) unpackZip(in, buffered io.Reader) (io.Reader, error) {
	file, err := r.seekable(in, buffered)
	if err != nil {
		return nil, err
	}
	archive, err := zip.NewReader(&readAhead{in: file, end: file.Size(), step: zipReadAhead}, file.Size())
	if errors.Is(err, zip.ErrFormat) {
		err = fmt.Errorf("the file is truncated or corrupt at its end, byte %d: %w", file.Size(), err)
	}
	if err != nil {
		return nil, err
	}
	var members []*zip.File
	for _, member := range archive.File {
		if member.Name == "[Content_Types].xml" || member.Name == "mimetype" {
			return nil, errSpreadsheet
		}
		if !member.FileInfo().IsDir() && !strings.HasPrefix(path.Base(member.Name), ".") {
			members = append(members, member)
		}
	}
	if len(members) != 1 {
		return nil, fmt.Errorf("the archive has %d files: unzip it, and import the directory", len(members))
	}
	member, err := members[0].Open()
	if err == nil {
		r.closers = append(r.closers, member)
		if namedFormat(members[0].Name) != "" {
			r.options.Name = members[0].Name
		}
	}
	return member, err
}

// seekable gives random access to in, whose start has been read into buffered.
func (r *Reader) seekable(in, buffered io.Reader) (RandomAccess, error) {
	if file, ok := in.(RandomAccess); ok {
		return file, nil
	}
	if file, ok := in.(*os.File); ok {
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			return io.NewSectionReader(file, 0, info.Size()), nil
		}
	}
	file, err := temporaryFile()
	if err != nil {
		return nil, err
	}
	r.closers = append(r.closers, file)
	size, err := io.Copy(file, buffered)
	if err != nil {
		return nil, fmt.Errorf("after byte %d: %w", size, damaged(err))
	}
	return io.NewSectionReader(file, 0, size), nil
}
