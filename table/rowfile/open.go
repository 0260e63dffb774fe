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
// need random access, so they are copied to a temporary file unless in is a regular file with no outer compression.
func Open(in io.Reader, options Options) (*Reader, error) {
	r := &Reader{options: options}
	if err := r.open(in); err != nil {
		r.Close()
		return nil, err
	}
	if !r.Exported {
		r.prepareConstants()
	}
	return r, nil
}

func (r *Reader) open(in io.Reader) error {
	for range maxPackings + 1 {
		buffered := bufio.NewReader(in)
		head, err := buffered.Peek(tarMagicAt + len(tarMagic) + 1)
		if err != nil && err != io.EOF {
			return damaged(err)
		}
		begins := func(magic string) bool { return strings.HasPrefix(string(head), magic) }
		switch {
		case begins("\x1f\x8b"):
			in, err = gzip.NewReader(buffered)
		case begins("\x28\xb5\x2f\xfd"), begins("\x50\x2a\x4d\x18"):
			in, err = r.unpackZstd(buffered)
		case begins("BZh") && strings.Index(string(head), "1AY&SY") == len("BZh9"):
			in, err = bzip2.NewReader(buffered), nil
		case begins("\x04\x22\x4d\x18"):
			in, err = lz4.NewReader(buffered), nil
		case begins("PK\x03\x04"):
			in, err = r.unpackZip(in, buffered)
		case begins("PAR1") && r.options.Format == "":
			file, err := r.seekable(in, buffered)
			if err != nil {
				return err
			}
			return r.openParquet(file)
		default:
			if err := foreignFormat(string(head)); err != nil {
				return err
			}
			return r.openText(buffered)
		}
		if err != nil {
			return fmt.Errorf("unpack: %w", err)
		}
	}
	return fmt.Errorf("it is compressed or archived more than %d times: unpack it first", maxPackings)
}

func damaged(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("the file is truncated: %w", err)
	}
	return err
}

var errSpreadsheet = errors.New("it is a spreadsheet or another office document: save the sheet as CSV")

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
	case begins("Obj\x01"), begins("ARROW1\x00"), begins("SQLite format 3"):
		return errors.New("it is an Avro, Arrow or SQLite file: convert it to Parquet, CSV or JSON")
	case strings.HasPrefix(lower, "<?xml"), strings.HasPrefix(lower, "<!doctype"), strings.HasPrefix(lower, "<html"):
		return errors.New("it is HTML or XML, not CSV, JSON or Parquet")
	}
	return nil
}

func (r *Reader) unpackZstd(in io.Reader) (io.Reader, error) {
	decoder, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	r.closers = append(r.closers, decoder.IOReadCloser())
	return decoder, nil
}

// unpackZip opens the only file of an archive.
func (r *Reader) unpackZip(in, buffered io.Reader) (io.Reader, error) {
	file, err := r.seekable(in, buffered)
	if err != nil {
		return nil, err
	}
	archive, err := zip.NewReader(file, file.Size())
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
	}
	return member, err
}

// seekable gives random access to in, whose start has been read into buffered.
func (r *Reader) seekable(in, buffered io.Reader) (*io.SectionReader, error) {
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
	return io.NewSectionReader(file, 0, size), damaged(err)
}
