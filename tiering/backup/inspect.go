package backup

import (
	"context"
	"fmt"
	"path"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// IsObjectName reports whether name, a bucket key or a local file path, names a backup object, a restore point or a
// Restored record.
func IsObjectName(name string) bool {
	prefix, base := path.Split(name)
	if base == restoredName {
		return path.Base(prefix) == "backup"
	}
	if _, isAside := ParseAside(recordsPrefix + base); isAside {
		return true
	}
	const numbers = len("00000000000000000000-00000000000000000000-")
	_, parsed := Location{}.parse(objectstore.ObjectInfo{Key: recordsPrefix + base})
	return parsed && path.Ext(base) == "" && (len(base) == numbers+20 || len(base) == numbers+32)
}

// Contents is a decoded backup object or restore point.
type Contents struct {
	Point *Point // set only for a restore point or a Restored record
	Parts []Part
	Data  [][]byte // the decompressed data of each part
}

// Inspect verifies and decodes a backup object, restore point or Restored record, using only the object's own bytes.
func Inspect(ctx context.Context, object []byte) (*Contents, error) {
	trailer, err := segment.ParseTrailer(object)
	switch {
	case err != nil:
		return nil, err
	case trailer.ObjectBytes() != int64(len(object)):
		return nil, fmt.Errorf("the trailer describes an object of %d bytes, not of %d", trailer.ObjectBytes(), len(object))
	case trailer.Kind == segment.KindRestorePoint:
		p, _, err := parsePoint(object)
		return &Contents{Point: p}, err
	}
	parts, _, err := parseParts(object[trailer.DataBytes:], trailer.DataBytes)
	if err != nil {
		return nil, err
	}
	r := &objectReader{codec: segment.NewCodec(nil)}
	for _, part := range parts {
		r.add(ctx, part, object[part.position:][:part.stored])
		if r.found.damage != nil {
			return nil, r.found.damage.Err
		}
	}
	return &Contents{Parts: r.found.parts, Data: r.found.data}, nil
}
