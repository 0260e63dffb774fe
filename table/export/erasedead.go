package export

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"

	"github.com/firnlog/firn/internal/records"
	"github.com/firnlog/firn/table/spill"
	"github.com/firnlog/firn/tiering/objectstore"
)

// deadBufferBytes of dead letters are read with one request.
const deadBufferBytes = 512 << 10

// countDeadLetters counts the erased records in the files under a prefix.
func (x *erasing) countDeadLetters(ctx context.Context, prefix string) (count int64, err error) {
	bucket, in, out := x.Work().Bucket, bufio.NewReaderSize(nil, deadBufferBytes), bufio.NewWriter(io.Discard)
	err = bucket.List(ctx, prefix, "", func(info objectstore.ObjectInfo) error {
		in.Reset(io.NewSectionReader(objectReader{ctx, bucket, info.Key}, 0, info.Size))
		erased, err := x.copyDeadLetters(in, out)
		if err != nil {
			return fmt.Errorf("read %s: %w", x.Table.loaded.Storage.Path(info.Key), err)
		}
		count += erased
		return nil
	})
	return count, err
}

// filterDeadLetters overwrites or deletes the files under a prefix that have erased records.
func (x *erasing) filterDeadLetters(ctx context.Context, prefix string) error {
	bucket, kept := x.Work().Bucket, spill.File{FS: x.FS, Dir: x.Scratch}
	defer kept.Close()
	in, out := bufio.NewReaderSize(nil, deadBufferBytes), bufio.NewWriter(&kept)
	return bucket.List(ctx, prefix, "", func(info objectstore.ObjectInfo) error {
		kept.Reset()
		in.Reset(io.NewSectionReader(objectReader{ctx, bucket, info.Key}, 0, info.Size))
		switch _, err := x.copyDeadLetters(in, out); {
		case err != nil:
			return fmt.Errorf("read %s: %w", x.Table.loaded.Storage.Path(info.Key), err)
		case kept.Size() == info.Size:
			return nil
		case kept.Size() == 0:
			return bucket.Delete(ctx, info.Key)
		}
		return bucket.Put(ctx, info.Key, &kept, kept.Size(), objectstore.PutOptions{})
	})
}

func (x *erasing) copyDeadLetters(in *bufio.Reader, out *bufio.Writer) (erased int64, _ error) {
	for number := 1; ; number++ {
		line, err := in.ReadBytes('\n')
		if err != nil && err != io.EOF { // a failed request may wrap io.EOF
			return 0, err
		}
		if len(line) == 0 {
			return erased, out.Flush()
		}
		var letter records.JSON
		var key []byte
		if err = json.Unmarshal(line, &letter); err == nil && letter.Key != nil {
			if key = []byte(*letter.Key); letter.KeyEncoding != "" {
				key, err = base64.StdEncoding.DecodeString(*letter.Key)
			}
		}
		if err != nil { // its text could quote the record
			return 0, fmt.Errorf("line %d is not a dead letter: repair or delete the file", number)
		}
		if x.erases(letter.Partition, letter.Offset, letter.Timestamp, key) {
			erased++
		} else {
			_, _ = out.Write(line) // Flush returns the error
		}
	}
}

type objectReader struct {
	ctx    context.Context
	bucket objectstore.Bucket
	key    string
}

// ReadAt implements io.ReaderAt.
func (o objectReader) ReadAt(dst []byte, position int64) (int, error) {
	return o.bucket.Get(o.ctx, o.key, position, dst)
}
