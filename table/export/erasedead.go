package export

import (
	"bufio"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/table/spill"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// deadBufferBytes is the read buffer size for a dead-letter file, and so the size of each request to the object store.
	deadBufferBytes = 512 << 10
	// deadFiles is the number of dead-letter files that are read concurrently.
	deadFiles = 32
)

// eachDeadFile calls visit concurrently for each dead-letter file of the given topics.
func (x *erasing) eachDeadFile(ctx context.Context, topicIDs []string,
	visit func(context.Context, objectstore.ObjectInfo) error,
) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(deadFiles)
	for _, id := range slices.Compact(slices.Sorted(slices.Values(topicIDs))) {
		if err := x.Work().Bucket.List(ctx, DeadLetterPrefix+id, "", func(info objectstore.ObjectInfo) error {
			group.Go(func() error { return visit(ctx, info) })
			return ctx.Err()
		}); err != nil {
			return cmp.Or(group.Wait(), err)
		}
	}
	return group.Wait()
}

// countDeadLetters counts the records that the erasure selects in the dead-letter files of the given topics.
func (x *erasing) countDeadLetters(ctx context.Context, topicIDs []string) (int64, error) {
	var count atomic.Int64
	err := x.eachDeadFile(ctx, topicIDs, func(ctx context.Context, info objectstore.ObjectInfo) error {
		erased, err := x.copyDeadFile(ctx, info, io.Discard)
		count.Add(erased)
		return err
	})
	return count.Load(), err
}

// filterDeadLetters rewrites the dead-letter files of the given topics without the erased records, and deletes
// files that become empty.
func (x *erasing) filterDeadLetters(ctx context.Context, topicIDs []string) error {
	return x.eachDeadFile(ctx, topicIDs, func(ctx context.Context, info objectstore.ObjectInfo) error {
		bucket, kept := x.Work().Bucket, spill.File{FS: x.FS, Dir: x.Scratch}
		defer kept.Close()
		switch _, err := x.copyDeadFile(ctx, info, &kept); {
		case err != nil || kept.Size() == info.Size:
			return err
		case kept.Size() == 0:
			return bucket.Delete(ctx, info.Key)
		}
		return bucket.Put(ctx, info.Key, &kept, kept.Size(), objectstore.PutOptions{})
	})
}

// copyDeadFile copies a dead-letter file to out without the records that the erasure selects, and returns the number
// omitted.
func (x *erasing) copyDeadFile(ctx context.Context, info objectstore.ObjectInfo, out io.Writer) (int64, error) {
	in := io.NewSectionReader(objectReader{ctx, x.Work().Bucket, info.Key}, 0, info.Size)
	buffered := bufio.NewReaderSize(in, int(min(info.Size, deadBufferBytes)))
	erased, err := x.copyDeadLetters(buffered, bufio.NewWriter(out))
	if err != nil {
		return 0, fmt.Errorf("read %s: %w", x.Table.loaded.Storage.Path(info.Key), err)
	}
	return erased, nil
}

func (x *erasing) copyDeadLetters(in *bufio.Reader, out *bufio.Writer) (erased int64, _ error) {
	var matcher Matcher
	if x.Values != nil {
		matcher = x.Values.NewMatcher()
	}
	for number := 1; ; number++ {
		line, err := in.ReadBytes('\n')
		if err != nil && err != io.EOF { // not errors.Is: the error of a failed request may wrap io.EOF
			return 0, err
		}
		if len(line) == 0 {
			return erased, out.Flush()
		}
		var letter records.JSON
		var key []byte
		if err = json.Unmarshal(line, &letter); err == nil && letter.Key != nil {
			key = []byte(*letter.Key)
			if letter.KeyEncoding != "" {
				key, err = base64.StdEncoding.DecodeString(*letter.Key)
			}
		}
		if err != nil { // omit err, which could quote the record
			return 0, fmt.Errorf("line %d is not a dead letter: repair or delete the file", number)
		}
		selected := x.covers(letter.Partition, letter.Offset, letter.Timestamp)
		if matcher == nil {
			selected = selected && x.selects(letter.Partition, letter.Offset, letter.Timestamp, key)
		} else if selected {
			if selected, err = x.matchesLetter(matcher, &letter); err != nil {
				return 0, err
			}
		}
		if selected {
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
