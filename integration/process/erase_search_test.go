//go:build integration

package process

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/parquet-go/parquet-go"
	"github.com/twmb/avro/ocf"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/tiering/segment"
)

// filesWith returns the files below some directories that contain a text, by their format.
func filesWith(t *testing.T, text string, dirs ...string) map[string][]string {
	t.Helper()
	found := map[string][]string{}
	for _, dir := range dirs {
		orFail(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			var data []byte
			if err == nil && entry.Type().IsRegular() {
				data, err = os.ReadFile(path)
			}
			if format, plain := unpack(t, data); bytes.Contains(data, []byte(text)) || bytes.Contains(plain, []byte(text)) {
				found[format] = append(found[format], path)
			}
			if errors.Is(err, fs.ErrNotExist) { // the processes are running
				return nil
			}
			return err
		}))
	}
	return found
}

// unpack recognizes a file by its content, because old versions lose their names, and decompresses it.
func unpack(t *testing.T, data []byte) (format string, plain []byte) {
	t.Helper()
	file, codec := bytes.NewReader(data), segment.NewCodec(nil)
	var err error
	switch {
	case bytes.HasPrefix(data, []byte("PAR1")):
		format = "parquet"
		for reader, rows := parquet.NewReader(file), make([]parquet.Row, 1); err == nil; {
			_, err = reader.ReadRows(rows)
			for _, value := range rows[0] {
				plain = append(plain, value.String()...)
			}
		}
	case bytes.HasPrefix(data, []byte("Obj\x01")):
		format = "avro"
		var reader *ocf.Reader
		for reader, err = ocf.NewReader(file); err == nil; {
			var entry any
			err = reader.Decode(&entry)
			plain = fmt.Appendf(plain, "%s", entry)
		}
	default:
		format = "plain"
		if tail, notOne := codec.Verify(t.Context(), file, file.Size()); notOne == nil {
			format, data = map[bool]string{false: "segment", true: "packed segment"}[tail.IsPacked()], make([]byte, tail.DataBytes)
			_, err = codec.Data(t.Context(), file, tail).ReadAt(data, 0)
		} else {
			plain = decompressFrames(t, data)
		}
		var records record.Iterator
		for batch, rest, end := record.Next(data); end == nil && records.Reset(batch) == nil; batch, rest, end = record.Next(rest) {
			for records.Next() {
				plain = append(append(plain, records.Record().Key...), records.Record().Value...)
			}
		}
	}
	if err != io.EOF {
		orFail(t, err)
	}
	return format, plain
}

// decompressFrames returns the contents of the zstd frames anywhere in a file, such as the parts of a backup object.
func decompressFrames(t *testing.T, data []byte) (plain []byte) {
	t.Helper()
	magic := []byte{0x28, 0xb5, 0x2f, 0xfd}
	for at := bytes.Index(data, magic); at >= 0; at = bytes.Index(data, magic) {
		decoder, err := zstd.NewReader(bytes.NewReader(data[at:]), zstd.WithDecoderConcurrency(1))
		orFail(t, err)
		content, _ := io.ReadAll(decoder) // it fails at the first byte that belongs to no frame
		decoder.Close()
		plain, data = append(plain, content...), data[at+len(magic):]
	}
	return plain
}

func orFail(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
