package iceberg

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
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
	// keptVersions is the least number of metadata files that are kept in addition to the newest. It is part of the
	// format: a writer relies on it to detect that it has reused the number of a deleted file.
	keptVersions = 10
	// manyVersions is the number of metadata files at which the first Load stops listing them all, and tries the version
	// hint. It fits into one page of a listing.
	manyVersions = 200
	// headBytes is the number of leading bytes that are compared to confirm that a cached metadata file is unchanged. They
	// include the current snapshot id and the update time.
	headBytes = 1024
)

// Directory is a Catalog that keeps its state in the table's own location, without a catalog service. A commit creates
// metadata/vN.metadata.json with PutIfAbsent, which must be atomic, and then updates the version hint for other
// readers. A Directory is safe for concurrent use.
type Directory struct {
	storage *Storage

	mu     sync.Mutex // guards the fields below
	data   []byte     // the last metadata file that was read or written
	key    string     // the object key of data
	parsed *Metadata
}

// NewDirectory returns the Directory of the table at the root of storage.
func NewDirectory(storage *Storage) *Directory { return &Directory{storage: storage} }

func versionKey(version int) string { return versionPrefix + strconv.Itoa(version) + versionSuffix }

func versionOf(key string) (int, bool) {
	version, err := strconv.Atoi(strings.TrimSuffix(strings.TrimPrefix(key, versionPrefix), versionSuffix))
	return version, err == nil && version > 0 && key == versionKey(version)
}

// versions lists the metadata files, and returns their sizes by version and the highest version. Only a listing is
// reliable: the version hint may be stale, and the versions just after it may have been deleted.
//
// A full listing is slow in a versioned bucket, which has a delete marker for each old file. So versions first lists
// only the numbers near known, a version seen earlier (0 if none). It trusts that listing if it shows one consecutive
// sequence of retained versions and the hint is not above them. Neither failed deletions nor a stale hint alone can
// then hide the newest version.
func (d *Directory) versions(ctx context.Context, known int) (sizes map[int]int64, newest int, err error) {
	return d.versionsNear(ctx, known, d.kept())
}

// firstVersions is like versions, for a process that has not seen any version yet. If the table keeps many versions, it
// lists only those near the version hint.
func (d *Directory) firstVersions(ctx context.Context) (sizes map[int]int64, newest int, err error) {
	if sizes, newest, err = d.list(ctx, versionPrefix, "", manyVersions); err != nil || len(sizes) < manyVersions {
		return sizes, newest, err
	}
	return d.versionsNear(ctx, d.readHint(ctx), allVersions)
}

func (d *Directory) versionsNear(ctx context.Context, known, kept int) (sizes map[int]int64, newest int, err error) {
	const reach = 2 * keptVersions
	first := known - reach
	if kept != allVersions {
		first = known - kept - keptVersions
	}
	low, high := strconv.Itoa(first), strconv.Itoa(known+reach)
	if first > 0 && len(low) == len(high) { // key order matches numeric order only for numbers with the same digit count
		common := 0
		for low[common] == high[common] {
			common++
		}
		sizes, newest, err = d.list(ctx, versionPrefix+low[:common], versionPrefix+low, allVersions)
		if err != nil {
			return nil, 0, err
		}
		if kept == allVersions { // shorter version numbers also sort into the listed range
			maps.DeleteFunc(sizes, func(version int, _ int64) bool { return version < first })
		}
		if known <= newest && newest < known+reach && isKeptRun(sizes, newest, kept) {
			if hint := d.readHint(ctx); hint > 0 && hint <= newest {
				return sizes, newest, nil
			}
		}
	}
	return d.list(ctx, versionPrefix, "", allVersions)
}

// kept returns how many previous metadata files to retain, according to the cached metadata's properties.
func (d *Directory) kept() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.parsed == nil {
		return keptVersions
	}
	_, kept := d.parsed.previousVersions()
	return kept
}

// isKeptRun reports whether the versions in sizes look as a commit leaves them: consecutive up to newest, with at least
// keptVersions and at most kept+1 before newest. The extra one may be awaiting deletion.
func isKeptRun(sizes map[int]int64, newest, kept int) bool {
	run := 0
	for sizes[newest-run] > 0 {
		run++
	}
	return run == len(sizes) && run > keptVersions && run-2 <= kept
}

func (d *Directory) list(ctx context.Context, prefix, after string, most int) (
	sizes map[int]int64, newest int, err error,
) {
	sizes = map[int]int64{}
	err = d.storage.Bucket.List(ctx, prefix, after, func(info objectstore.ObjectInfo) error {
		if version, ok := versionOf(info.Key); ok {
			sizes[version], newest = info.Size, max(newest, version)
		}
		if len(sizes) == most {
			return fs.SkipAll
		}
		return nil
	})
	return sizes, newest, err
}

// Load implements Catalog. It also repairs version-hint.text, which is stale if a writer was killed during a commit.
func (d *Directory) Load(ctx context.Context) (table *Table, err error) {
	for range maxFailures {
		// Retry if other writers have committed meanwhile, and deleted the listed version.
		if table, err = d.load(ctx); !errors.Is(err, objectstore.ErrNotFound) {
			break
		}
	}
	return table, err
}

func (d *Directory) load(ctx context.Context) (_ *Table, err error) {
	d.mu.Lock()
	known, _ := versionOf(d.key)
	d.mu.Unlock()
	var sizes map[int]int64
	var version int
	if known == 0 {
		sizes, version, err = d.firstVersions(ctx)
	} else {
		sizes, version, err = d.versions(ctx, known)
	}
	if err != nil {
		return nil, err
	}
	if version == 0 {
		return nil, ErrNoTable
	}
	data, err := d.read(ctx, versionKey(version), sizes[version])
	if err != nil {
		return nil, err
	}
	metadata, err := d.parse(versionKey(version), data)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", d.storage.Path(versionKey(version)), err)
	}
	if Canonical(metadata.Location) != Canonical(d.storage.Location) {
		return nil, fmt.Errorf("the table in %s was created in %s, and refers to its files by absolute paths: "+
			"use it under that name, or export to an empty location", d.storage.Location, metadata.Location)
	}
	if d.readHint(ctx) != version {
		if err := d.writeHint(ctx, version); err != nil && !errors.Is(err, objectstore.ErrDenied) {
			return nil, err
		}
	}
	return d.table(version, metadata), nil
}

// read returns a metadata file. If the file is cached, it reads only the first headBytes, to confirm that it is
// unchanged.
func (d *Directory) read(ctx context.Context, key string, size int64) ([]byte, error) {
	d.mu.Lock()
	known, knownKey := d.data, d.key
	d.mu.Unlock()
	if size > headBytes && int64(len(known)) == size && bytes.Contains(known[:headBytes/2], []byte(`"last-updated-ms"`)) &&
		knownKey == key {
		if head, err := d.storage.readSized(ctx, key, headBytes); err != nil || bytes.HasPrefix(known, head) {
			return known, err
		}
	}
	return d.storage.readSized(ctx, key, size)
}

func (d *Directory) parse(key string, data []byte) (*Metadata, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.parsed == nil || !bytes.Equal(data, d.data) {
		metadata := new(Metadata)
		if err := metadata.UnmarshalJSON(data); err != nil {
			return nil, err
		}
		d.data, d.parsed = data, metadata
	}
	d.key = key
	return d.parsed, nil
}

func (d *Directory) table(version int, metadata *Metadata) *Table {
	return &Table{
		Metadata: metadata, MetadataLocation: d.storage.Path(versionKey(version)), Storage: d.storage, InDirectory: true,
	}
}

// CheckNotRegistered fails if t was loaded from a Directory but a catalog service has also committed in its location,
// as happens after the table is registered with that service. The two tables then share files, so snapshot expiry in
// one would delete files that the other needs.
func (t *Table) CheckNotRegistered(ctx context.Context) error {
	if !t.InDirectory {
		return nil
	}
	// Catalog services start a metadata file's name with a zero-padded five-digit number.
	return t.Storage.Bucket.List(ctx, metadataPrefix+"0", "", func(info objectstore.ObjectInfo) error {
		if !strings.Contains(info.Key, versionSuffix) {
			return nil
		}
		return fmt.Errorf("a catalog has written %s: if the table is registered there, export with --catalog and "+
			"--table; otherwise delete that catalog's metadata files", t.Storage.Path(info.Key))
	})
}

// readHint returns the version in version-hint.text, or 0 if that file cannot be read or is invalid.
func (d *Directory) readHint(ctx context.Context) int {
	hint := make([]byte, 20)
	n, err := d.storage.Bucket.Get(ctx, hintKey, 0, hint)
	version, valid := versionOf(versionPrefix + string(hint[:n]) + versionSuffix)
	if !valid || !errors.Is(err, io.ErrUnexpectedEOF) {
		return 0
	}
	return version
}

func (d *Directory) writeHint(ctx context.Context, version int) error {
	return d.storage.Write(ctx, hintKey, []byte(strconv.Itoa(version)))
}

// Create implements Catalog. It fails if the location already contains Iceberg metadata files.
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
	listed, _ := next.previousVersions()
	next.metadataLog = log[max(0, len(log)-listed):]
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
	_, kept := metadata.previousVersions()
	near := version
	if kept != d.kept() { // list all versions, since older ones may now be due for deletion
		near = 0
	}
	sizes, newest, err := d.versions(ctx, near)
	if err != nil {
		return nil, err
	}
	if newest > version+keptVersions { // the key may have been free only because that version was deleted
		return nil, fmt.Errorf("%w: it is at version %d, and this writer at %d", ErrConflict, newest, version)
	}
	d.mu.Lock()
	d.key, d.data, d.parsed = versionKey(version), data, metadata
	d.mu.Unlock()
	if err := d.writeHint(ctx, newest); err != nil {
		return nil, err
	}
	var old []string
	// Delete the oldest first, so that an interruption cannot mislead isKeptRun.
	for _, other := range slices.Sorted(maps.Keys(sizes)) {
		if other < version-kept {
			old = append(old, d.storage.Path(versionKey(other)))
		}
	}
	_ = d.storage.Delete(ctx, old...) // the next commit tries again
	return d.table(version, metadata), nil
}
