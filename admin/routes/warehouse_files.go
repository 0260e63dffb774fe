package routes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"path"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/tiering/objectstore"
)

// maxMetadataBytes is the size limit for a table's metadata file. It is several times the size for a table whose old
// snapshots are expired regularly.
const maxMetadataBytes = 32 << 20

var errUnreadable = errors.New("the table's metadata is unreadable")

// files reads table metadata directly from the warehouse's bucket, using the layout in docs/internals/format.md.
type files struct{ bucket objectstore.Bucket }

// directories yields the names of the directories directly below prefix that are valid namespace or table names. Each
// directory costs one list request.
func (f files) directories(ctx context.Context, prefix string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for after := ""; ; {
			var key string
			err := f.bucket.List(ctx, prefix, after, func(object objectstore.ObjectInfo) error {
				key = object.Key
				return fs.SkipAll
			})
			if err != nil {
				yield("", fmt.Errorf("list the warehouse: %w", err))
				return
			}
			name, _, isDirectory := strings.Cut(strings.TrimPrefix(key, prefix), "/")
			if key == "" || isDirectory && settings.IsTableName(name) && !yield(name, nil) {
				return
			}
			after = key
			if isDirectory {
				after = prefix + name + string('/'+1) // sorts after all keys in this directory
			}
		}
	}
}

// newest returns a table's metadata file with the highest version. It lists the files, because Iceberg's version hint
// file may be stale.
func (f files) newest(ctx context.Context, namespace, name string) (file objectstore.ObjectInfo, err error) {
	prefix, highest := namespace+"/"+name+"/metadata/v", 0
	if settings.IsTableName(namespace) && settings.IsTableName(name) {
		err = f.bucket.List(ctx, prefix, "", func(object objectstore.ObjectInfo) error {
			number, isMetadata := strings.CutSuffix(object.Key[len(prefix):], ".metadata.json")
			if version, err := strconv.Atoi(number); err == nil && isMetadata && version > highest {
				file, highest = object, version
			}
			return nil
		})
	}
	if err == nil && highest == 0 {
		err = noTable(namespace, name)
	}
	return file, err
}

// loaded is a table's current metadata, with the topic that the table was exported from.
type loaded struct {
	metadata json.RawMessage
	file     string // absolute path of the metadata file
	topic    string
}

func (f files) load(ctx context.Context, namespace, name string) (loaded, error) {
	file, err := f.newest(ctx, namespace, name)
	if err != nil {
		return loaded{}, err
	}
	if file.Size > maxMetadataBytes {
		return loaded{}, fmt.Errorf("%w: %s is larger than %d MiB; expire some snapshots", errUnreadable, file.Key,
			maxMetadataBytes>>20)
	}
	data := make([]byte, file.Size)
	if _, err := f.bucket.Get(ctx, file.Key, 0, data); err != nil {
		return loaded{}, fmt.Errorf("read the table's metadata: %w", err)
	}
	var parsed struct {
		Location   string
		Properties map[string]string
	}
	if err := json.Unmarshal(data, &parsed); err != nil {
		return loaded{}, fmt.Errorf("%w: %s: %w", errUnreadable, file.Key, err)
	}
	topic := parsed.Properties["firn.topic"]
	if topic == "" {
		return loaded{}, noTable(namespace, name)
	}
	return loaded{metadata: data, file: parsed.Location + "/metadata/" + path.Base(file.Key), topic: topic}, nil
}

// noTable returns the error for a table that is missing, or whose topic the caller may not describe. The error is the
// same in both cases, so that it does not reveal which tables exist.
func noTable(namespace, name string) error {
	return fmt.Errorf("%w, or was not exported from a topic that you may describe: %.600q", errNoTable, namespace+"."+name)
}
