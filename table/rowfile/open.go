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
	"sync"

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

// Open reads the start of in and detects its format. The caller must close in after closing the Reader. Parquet and
// compressed files need random access, so they are copied to a temporary file unless in is a RandomAccess or a regular
// file. So are Parquet and zip files within another compression.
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
	content, err := r.unpack(in, bufio.NewReader(in))
	if err != nil {
		return err
	}
	if content.packed != nil {
		r.verify = sync.OnceValue(func() error { return verifyPacked(content.packed, r.options, r.sink) })
	}
	if content.packed != nil && r.hasRawValues() {
		return r.openSinkLines(content.buffered)
	}
	return r.openUnpacked(content.in, content.buffered, content.head)
}

// hasRawValues reports whether the content of a compressed file may start like anything.
func (r *Reader) hasRawValues() bool {
	return r.sink != nil && (r.sink.text == Bytes || r.sink.text == wholeFile)
}

// unpacked is an input without its layers of compression.
type unpacked struct {
	in       io.Reader
	buffered *bufio.Reader // has read the start of in
	head     string        // the first bytes
	packed   RandomAccess  // the input as it is stored; nil unless it is compressed
}

// unpack removes the compression from in, which buffered reads. It copies a compressed stream to a temporary file,
// because that must be read twice.
func (r *Reader) unpack(in io.Reader, buffered *bufio.Reader) (content unpacked, _ error) {
	for layer := range maxPackings + 1 {
		head, err := buffered.Peek(tarMagicAt + len(tarMagic) + 1)
		if err != nil && err != io.EOF {
			return content, fmt.Errorf("%s: %w", placeAfter(head), damaged(err))
		}
		open := r.decompressor(string(head))
		if open == nil || layer > 0 && r.hasRawValues() {
			return unpacked{in, buffered, string(head), content.packed}, nil
		}
		if layer == 0 {
			if content.packed, err = r.seekable(in, buffered); err != nil {
				return content, err
			}
			if _, same := in.(RandomAccess); !same {
				in = io.NewSectionReader(content.packed, 0, content.packed.Size())
				buffered = bufio.NewReader(in)
			}
		}
		if in, err = open(in, buffered); err != nil {
			return content, fmt.Errorf("unpack, before line 1: %w", damaged(err))
		}
		buffered = bufio.NewReader(in)
	}
	return content, fmt.Errorf("it is compressed or archived more than %d times: unpack it first", maxPackings)
}

// decompressor returns the function that unpacks an input which starts with head, or nil if it is not compressed.
func (r *Reader) decompressor(head string) func(in, buffered io.Reader) (io.Reader, error) {
	switch begins := func(magic string) bool { return strings.HasPrefix(head, magic) }; {
	case begins("\x1f\x8b"):
		return func(_, buffered io.Reader) (io.Reader, error) { return r.unpackGzip(buffered) }
	case begins("\x28\xb5\x2f\xfd"), begins("\x50\x2a\x4d\x18"):
		return func(_, buffered io.Reader) (io.Reader, error) { return r.unpackZstd(buffered) }
	case begins("BZh") && strings.Index(head, "1AY&SY") == len("BZh9"):
		return func(_, buffered io.Reader) (io.Reader, error) { return bzip2.NewReader(buffered), nil }
	case begins("\x04\x22\x4d\x18"):
		return func(_, buffered io.Reader) (io.Reader, error) { return lz4.NewReader(buffered), nil }
	case begins("PK\x03\x04"):
		return r.unpackZip
	}
	return nil
}

// openUnpacked opens in, whose start has been read into buffered and begins with head.
func (r *Reader) openUnpacked(in io.Reader, buffered *bufio.Reader, head string) error {
	switch detect := r.options.Format == ""; {
	case detect && strings.HasPrefix(head, "PAR1"):
		file, err := r.seekable(in, buffered)
		if err != nil {
			return err
		}
		r.verify = nil // the copy has passed the checksums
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

// ErrCorrupt reports damage that a decompressor notices late. If rows were already returned, the file has changed since
// it was verified, and they may be wrong.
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
