package iceberg

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	versionPrefix = metadataPrefix + "v"
	versionSuffix = ".metadata.json"
	hintKey       = metadataPrefix + "version-hint.text"
	// keptVersions is the number of metadata files that stay beside the newest. It is part of the format: a writer
	// relies on it to detect that it has reused the number of a deleted file.
	keptVersions = 10
)

// Directory is the catalog that needs no service. A commit creates metadata/vN.metadata.json with PutIfAbsent, which
// must be atomic, and then updates the version hint for other readers. It is safe for concurrent use.
type Directory struct {
	storage *Storage

	mu     sync.Mutex // guards the fields below
	data   []byte     // the last metadata file that was read or written
	parsed *Metadata
}

// NewDirectory returns the catalog of the table in a storage.
func NewDirectory(storage *Storage) *Directory { return &Directory{storage: storage} }

func versionKey(version int) string { return versionPrefix + strconv.Itoa(version) + versionSuffix }

func versionOf(key string) (int, bool) {
	version, err := strconv.Atoi(strings.TrimSuffix(strings.TrimPrefix(key, versionPrefix), versionSuffix))
	return version, err == nil && version > 0 && key == versionKey(version)
}

// versions returns the sizes of the metadata files and the highest version. Only a listing is reliable: the hint may be
// stale, and the versions after it may have been deleted.
func (d *Directory) versions(ctx context.Context) (sizes map[int]int64, newest int, err error) {
	sizes = map[int]int64{}
	err = d.storage.Bucket.List(ctx, versionPrefix, "", func(info objectstore.ObjectInfo) error {
		if version, ok := versionOf(info.Key); ok {
			sizes[version], newest = info.Size, max(newest, version)
		}
		return nil
	})
	return sizes, newest, err
}

// Load implements Catalog. It also repairs the hint, which is stale if a writer was killed.
func (d *Directory) Load(ctx context.Context) (table *Table, err error) {
	for range maxFailures {
		if table, err = d.load(ctx); !errors.Is(err, objectstore.ErrNotFound) { // others may have moved on meanwhile
			break
		}
	}
	return table, err
}

func (d *Directory) load(ctx context.Context) (*Table, error) {
	sizes, version, err := d.versions(ctx)
	if err != nil {
		return nil, err
	}
	if version == 0 {
		return nil, ErrNoTable
	}
	data, err := d.storage.readSized(ctx, versionKey(version), sizes[version])
	if err != nil {
		return nil, err
	}
	metadata, err := d.parse(data)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", d.storage.Path(versionKey(version)), err)
	}
	if Canonical(metadata.Location) != Canonical(d.storage.Location) {
		return nil, fmt.Errorf("the table in %s was created in %s, and refers to its files by absolute paths: "+
			"use it under that name, or export to an empty location", d.storage.Location, metadata.Location)
	}
	hint := make([]byte, 20)
	n, err := d.storage.Bucket.Get(ctx, hintKey, 0, hint)
	if !errors.Is(err, io.ErrUnexpectedEOF) || string(hint[:n]) != strconv.Itoa(version) {
		if err := d.writeHint(ctx, version); err != nil && !errors.Is(err, objectstore.ErrDenied) {
			return nil, err
		}
	}
	return d.table(version, metadata), nil
}

func (d *Directory) parse(data []byte) (*Metadata, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.parsed == nil || !bytes.Equal(data, d.data) {
		metadata := new(Metadata)
		if err := metadata.UnmarshalJSON(data); err != nil {
			return nil, err
		}
		d.data, d.parsed = data, metadata
	}
	return d.parsed, nil
}

func (d *Directory) table(version int, metadata *Metadata) *Table {
	return &Table{Metadata: metadata, MetadataLocation: d.storage.Path(versionKey(version)), Storage: d.storage}
}

func (d *Directory) writeHint(ctx context.Context, version int) error {
	return d.storage.Write(ctx, hintKey, []byte(strconv.Itoa(version)))
}

// Create implements Catalog. It rejects a location with the metadata of another table.
func (d *Directory) Create(ctx context.Context, definition Definition) (*Table, error) {
	metadata, err := NewMetadata(d.storage.Location, definition)
	if err != nil {
		return nil, err
	}
	var other string
	err = d.storage.Bucket.List(ctx, metadataPrefix, "", func(info objectstore.ObjectInfo) error {
		if strings.Contains(info.Key, versionSuffix) || strings.HasSuffix(info.Key, ".avro") {
			other = info.Key
			return fs.SkipAll
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if other != "" {
		return nil, fmt.Errorf("%s belongs to another Iceberg table: name its catalog with --catalog, or use an empty "+
			"location", d.storage.Path(other))
	}
	return d.publish(ctx, 1, metadata)
}

// Commit implements Catalog. It fails if anything at all was committed after base.
func (d *Directory) Commit(ctx context.Context, base *Table, commit Commit) (*Table, error) {
	key, err := d.storage.Key(base.MetadataLocation)
	version, ok := versionOf(key)
	if err != nil || !ok {
		return nil, fmt.Errorf("%s is not a version of the table in %s", base.MetadataLocation, d.storage.Location)
	}
	next, err := base.Apply(commit)
	if err != nil {
		return nil, err
	}
	log := append(slices.Clip(base.metadataLog), metadataLogEntry{base.LastUpdatedMs, base.MetadataLocation})
	next.metadataLog = log[max(0, len(log)-keptVersions):]
	return d.publish(ctx, version+1, next)
}

func (d *Directory) publish(ctx context.Context, version int, metadata *Metadata) (*Table, error) {
	data, err := metadata.MarshalJSON()
	if err != nil {
		return nil, err
	}
	if created, err := d.storage.Bucket.PutIfAbsent(ctx, versionKey(version), data); err != nil {
		return nil, err
	} else if !created {
		return nil, fmt.Errorf("%w: it wrote version %d first", ErrConflict, version)
	}
	sizes, newest, err := d.versions(ctx)
	if err != nil {
		return nil, err
	}
	if newest > version+keptVersions { // the key may have been free only because that version was deleted
		return nil, fmt.Errorf("%w: it is at version %d, and this writer at %d", ErrConflict, newest, version)
	}
	d.mu.Lock()
	d.data, d.parsed = data, metadata
	d.mu.Unlock()
	if err := d.writeHint(ctx, newest); err != nil {
		return nil, err
	}
	var old []string
	for other := range sizes {
		if other < version-keptVersions {
			old = append(old, d.storage.Path(versionKey(other)))
		}
	}
	_ = d.storage.Delete(ctx, old...) // the next commit tries again
	return d.table(version, metadata), nil
}
