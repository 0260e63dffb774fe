package archive

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"strings"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/tiering/objectstore"
)

// maxMetadataKeys bounds the search for Iceberg's metadata in a directory that is merely called metadata.
const maxMetadataKeys = 10_000

// noteTable records the table whose metadata a listed key belongs to, if any. So the tables within a listing cost no
// request.
func (b *bucket) noteTable(key string) {
	for directory, rest := "", key; ; directory = key[:len(key)-len(rest)] {
		name, below, isDirectory := strings.Cut(rest, "/")
		switch rest = below; {
		case !isDirectory:
			return
		case b.formats[directory] != "":
		case name == deltaDirectory:
			b.formats[directory] = delta
		case name == hudiDirectory:
			b.formats[directory] = hudi
		case name == icebergDirectory && !strings.Contains(rest, "/") && isIcebergMetadata(rest):
			b.formats[directory] = iceberg
		}
	}
}

// tableOf returns the innermost known table around a file.
func (b *bucket) tableOf(file *File) managedTable {
	for directory := file.key(); directory != ""; {
		if directory = parent(directory); b.formats[directory] != "" {
			return managedTable{b.formats[directory], strings.TrimSuffix(b.written+directory, "/")}
		}
	}
	return managedTable{}
}

// parent returns the directory of a key or directory, with its final slash. The root is "".
func parent(key string) string {
	directory, _ := path.Split(strings.TrimSuffix(key, "/"))
	return directory
}

// findTablesAbove looks for tables in the directories that contain a key or listed prefix, with three short listings
// for each. It passes over what the credentials may not list.
func (b *bucket) findTablesAbove(ctx context.Context, key string) error {
	var unknown []string
	for directory := key; directory != ""; {
		directory = parent(directory)
		if _, known := b.formats[directory]; !known {
			unknown = append(unknown, directory)
		}
	}
	next := 0
	window := limit.Window[string]{Items: objectstore.MaxRequests}
	for format, err := range limit.Ordered(ctx, window, limit.Each(unknown), b.tableFormat) {
		if err != nil && !errors.Is(err, objectstore.ErrDenied) {
			return err
		}
		b.formats[unknown[next]] = format
		next++
	}
	return nil
}

// tableFormat returns the format of the table rooted at directory, or "" if directory is not the root of a table.
func (b *bucket) tableFormat(ctx context.Context, directory string) (string, error) {
	for _, kind := range [][2]string{{deltaDirectory, delta}, {hudiDirectory, hudi}} {
		key, err := objectstore.FirstKey(ctx, objectstore.NewPrefixed(b.store, directory+kind[0]), "")
		if err != nil {
			return "", err
		}
		if key != "" {
			return kind[1], nil
		}
	}
	// The metadata files of a catalog begin with a number. Without a catalog they begin with v, after all manifests.
	metadata, format := directory+icebergDirectory+"/", ""
	for _, prefix := range []string{metadata, metadata + "v"} {
		seen := 0
		err := b.store.List(ctx, prefix, "", func(object objectstore.ObjectInfo) error {
			if parent(object.Key) == metadata && isIcebergMetadata(object.Key) {
				format = iceberg
			}
			seen++
			if format != "" || seen == maxMetadataKeys {
				return fs.SkipAll
			}
			return nil
		})
		if err != nil || format != "" || seen < maxMetadataKeys {
			return format, err
		}
	}
	return "", nil
}
