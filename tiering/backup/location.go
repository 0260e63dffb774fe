package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// Location identifies the backup of one cluster in a bucket.
type Location struct {
	Bucket  objectstore.Bucket
	Cluster kafka.UUID
}

// The key prefixes within a backup. Snapshots are stored apart from records, so that an erasure need not wait for
// them.
const (
	pointsPrefix    = "points/"
	recordsPrefix   = "records/"
	snapshotsPrefix = "offsets/"
	restoredName    = "restored"
)

// Prefix returns the key prefix of a cluster's backup.
func Prefix(cluster kafka.UUID) string { return cluster.Hex() + "/backup/" }

func (f Location) prefix(part string) string { return Prefix(f.Cluster) + part }

// PointKey returns the key of a restore point.
func (f Location) PointKey(id PointID) string {
	return fmt.Sprintf("%s%020d-%020d-%020d", f.prefix(pointsPrefix), id.Generation, id.Term, id.Round)
}

func (f Location) objectKey(part string, o Object) string {
	return fmt.Sprintf("%s%020d-%020d-%s", f.prefix(part), o.Index, o.Round, o.ID.Hex())
}

// objectsOf returns all objects that a restore point refers to, sorted by key.
func (f Location) objectsOf(p *Point) (all []keyed) {
	for _, o := range p.Objects {
		all = append(all, keyed{o, f.objectKey(recordsPrefix, o)})
	}
	for i := range p.Entries {
		if o := p.Entries[i].Snapshot; o != (Object{}) {
			all = append(all, keyed{o, f.objectKey(snapshotsPrefix, o)})
		}
	}
	slices.SortFunc(all, func(a, b keyed) int { return strings.Compare(a.key, b.key) })
	return slices.Compact(all)
}

// Keys returns the sorted keys of all backup objects that the restore point refers to.
func (f Location) Keys(p *Point) (keys []string) {
	for _, o := range f.objectsOf(p) {
		keys = append(keys, o.key)
	}
	return keys
}

// listed is an entry of a bucket listing. numbers is parsed from its name: a PointID, or Object.Index and Object.Round.
type listed struct {
	objectstore.ObjectInfo
	part    string
	numbers [3]uint64
}

func (l *listed) pointID() PointID { return PointID{l.numbers[0], l.numbers[1], l.numbers[2]} }

func (l *listed) round() uint64 {
	if l.part == pointsPrefix {
		return l.numbers[2]
	}
	return l.numbers[1]
}

// parse decodes the key of a restore point or a backup object. It returns false for any other key.
func (f Location) parse(info objectstore.ObjectInfo) (listed, bool) {
	prefix, name := path.Split(strings.TrimPrefix(info.Key, Prefix(f.Cluster)))
	l, fields := listed{ObjectInfo: info, part: prefix}, strings.Split(name, "-")
	switch {
	case len(fields) != len(l.numbers):
		return l, false
	case prefix == recordsPrefix || prefix == snapshotsPrefix:
		fields = fields[:2]
	case prefix != pointsPrefix:
		return l, false
	}
	for i, field := range fields {
		var err error
		if l.numbers[i], err = strconv.ParseUint(field, 10, 64); err != nil {
			return l, false
		}
	}
	return l, true
}

// list returns, in key order, the backup's objects under the prefix part, such as pointsPrefix. An empty part lists all
// restore points and backup objects.
func (f Location) list(ctx context.Context, part string) (all []listed, err error) {
	err = f.Bucket.List(ctx, f.prefix(part), "", func(info objectstore.ObjectInfo) error {
		if l, ours := f.parse(info); ours {
			all = append(all, l)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list the backup of cluster %s: %w", f.Cluster.Hex(), err)
	}
	return all, nil
}

// HasObjects reports whether the bucket contains any restore point or backup object of the cluster. The Restored record
// does not count.
func (f Location) HasObjects(ctx context.Context) (found bool, err error) {
	err = f.Bucket.List(ctx, f.prefix(""), "", func(info objectstore.ObjectInfo) error {
		if _, found = f.parse(info); found {
			return fs.SkipAll
		}
		return nil
	})
	return found, err
}

func (f Location) put(ctx context.Context, key string, object []byte) error {
	return f.Bucket.Put(ctx, key, bytes.NewReader(object), int64(len(object)),
		objectstore.PutOptions{CRC32C: crc32.Checksum(object, castagnoli), HasCRC32C: true})
}

func (f Location) get(ctx context.Context, key string, position, size int64) ([]byte, error) {
	data := make([]byte, size)
	_, err := f.Bucket.Get(ctx, key, position, data)
	if errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, objectstore.ErrArchived) {
		return nil, &DamageError{Key: key, Err: err}
	}
	return data, err
}

func (f Location) readPoint(ctx context.Context, info objectstore.ObjectInfo) (p *Point, groups []byte, err error) {
	object, err := f.get(ctx, info.Key, 0, min(info.Size, segment.MaxTailBytes))
	if err != nil {
		return nil, nil, err
	}
	if p, groups, err = parsePoint(object); err != nil {
		return nil, nil, &DamageError{Key: info.Key, Err: err}
	}
	return p, groups, nil
}

func missingKeys(keys []string, objects []listed) []string {
	return slices.DeleteFunc(keys, func(key string) bool {
		_, found := findKey(objects, key)
		return found
	})
}

func findKey(objects []listed, key string) (int, bool) {
	return slices.BinarySearchFunc(objects, key, func(l listed, key string) int { return strings.Compare(l.Key, key) })
}

// HasRecords reports whether the newest restore point has records that were not in remote segments when it was taken.
// It returns true if the restore point is corrupt.
func (f Location) HasRecords(ctx context.Context) (bool, error) {
	points, err := f.list(ctx, pointsPrefix)
	if err != nil || len(points) == 0 {
		return false, err
	}
	p, _, err := f.readPoint(ctx, points[len(points)-1].ObjectInfo)
	if _, damaged := errors.AsType[*DamageError](err); damaged {
		return true, nil
	}
	return err == nil && slices.ContainsFunc(p.Entries, func(e Entry) bool {
		return e.Kind == Records && len(e.Spans) > 0
	}), err
}

// Restored is the permanent record that a restore has converted a restore point into remote segments. Later restores of
// the same cluster use it, because the restored cluster deletes the old backup.
type Restored struct {
	Point  *Point // the converted restore point; Objects is empty
	Groups []checkpoint.Group
}

// WriteRestored stores r. Call it once all segments converted from the restore point are in the bucket.
func (f Location) WriteRestored(ctx context.Context, r Restored) error {
	p := *r.Point
	p.Objects = nil
	if err := f.put(ctx, f.prefix(restoredName), encodePoint(&p, checkpoint.EncodeGroups(r.Groups))); err != nil {
		return fmt.Errorf("record the restore point: %w", err)
	}
	return nil
}

// ReadRestored reads the record stored by WriteRestored. It returns nil if no restore has converted the backup.
func (f Location) ReadRestored(ctx context.Context) (*Restored, error) {
	info, err := f.Bucket.Stat(ctx, f.prefix(restoredName))
	if errors.Is(err, objectstore.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	info.Key = f.prefix(restoredName)
	p, encoded, err := f.readPoint(ctx, info)
	if err != nil {
		return nil, err
	}
	groups, err := checkpoint.ParseGroups(encoded)
	if err != nil {
		return nil, &DamageError{Key: info.Key, Err: err}
	}
	return &Restored{Point: p, Groups: groups}, nil
}

// DeleteRestored deletes the Restored record. It is used when a restore is undone.
func (f Location) DeleteRestored(ctx context.Context) error {
	if err := f.Bucket.Delete(ctx, f.prefix(restoredName)); err != nil {
		return fmt.Errorf("delete the record of the restore: %w", err)
	}
	return nil
}

// Discard deletes the whole backup, restore points first, when its metadata history is abandoned. It cannot be left to
// the sweeper: the objects carry metadata log indexes of that history, so an erasure could mistake them for new
// objects.
func (f Location) Discard(ctx context.Context) error {
	objects, err := f.list(ctx, "")
	if err != nil || len(objects) == 0 {
		return err
	}
	points, others := []string{f.prefix(restoredName)}, []string(nil)
	for _, l := range objects {
		if l.part == pointsPrefix {
			points = append(points, l.Key)
		} else {
			others = append(others, l.Key)
		}
	}
	if err := f.Bucket.Delete(ctx, points...); err != nil || len(others) == 0 {
		return err
	}
	return f.Bucket.Delete(ctx, others...)
}
