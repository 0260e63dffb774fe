package s3

import (
	"context"
	"slices"
	"strings"

	"github.com/firnlog/firn/tiering/objectstore"
)

// List implements Bucket. It skips the objects that objectstore.Setup.Lists rejects.
func (s *S3) List(ctx context.Context, prefix, startAfter string, visit func(objectstore.ObjectInfo) error) error {
	if s.setup.CheckList(prefix, startAfter) != nil {
		return s.failure(ctx, objectstore.OpList, prefix, objectstore.ErrInvalidKey)
	}
	after, byDirectory := startAfter, s.traffic.product() == seaweedFS
	if byDirectory {
		after = directoryStart(prefix, startAfter)
	}
	previous, cursor := startAfter, ""
	for {
		page, err := s.page(ctx, prefix, after, cursor)
		if err != nil {
			return err
		}
		// SeaweedFS can return keys outside the prefix, and with versioning it repeats the key after which a page starts.
		// Callers may delete what they list, so filter for every store instead of relying on detecting SeaweedFS.
		objects := slices.DeleteFunc(page.objects, func(o objectstore.ObjectInfo) bool {
			return !strings.HasPrefix(o.Key, prefix) || o.Key == startAfter || o.Key == cursor && o.Key <= previous
		})
		if byDirectory {
			objects = sortedAfter(objects, startAfter)
		}
		for _, object := range objects {
			if object.Key <= previous {
				return s.misbehaves(objectstore.OpList, prefix, "it lists %s after %s, which is not in key order", object.Key,
					previous)
			}
			previous = object.Key
			if !s.setup.Lists(object) {
				continue
			}
			if err := visit(object); err != nil {
				return objectstore.IgnoreSkipAll(err)
			}
		}
		if !page.more {
			return nil
		}
		if page.cursor == "" || page.cursor == cursor {
			return s.misbehaves(objectstore.OpList, prefix, "it returns a truncated listing without a continuation token")
		}
		cursor = page.cursor
	}
}

func sortedAfter(objects []objectstore.ObjectInfo, after string) []objectstore.ObjectInfo {
	slices.SortFunc(objects, func(a, b objectstore.ObjectInfo) int { return strings.Compare(a.Key, b.Key) })
	return slices.DeleteFunc(objects, func(o objectstore.ObjectInfo) bool { return o.Key <= after })
}

// directoryStart returns the start-after key to send to a store that lists directory by directory, such as SeaweedFS,
// so that no key greater than startAfter is missed. Such a store lists a/x before a-b, and omits a/x when asked to
// start after a or a-b.
func directoryStart(prefix, startAfter string) string {
	rest, inside := strings.CutPrefix(startAfter, prefix)
	if !inside && startAfter > prefix {
		return startAfter
	}
	// With a prefix that ends inside a name, SeaweedFS does not leave the directory in which it starts.
	partial := prefix != "" && !strings.HasSuffix(prefix, "/")
	if end := strings.IndexFunc(rest, func(r rune) bool { return r < '/' || r == '/' && partial }); end >= 0 {
		rest = rest[:end]
	}
	for rest = strings.TrimRight(rest, "/"); inside && len(rest) > 1; rest = strings.TrimRight(rest, "/") {
		if rest = rest[:len(rest)-1]; !strings.HasSuffix(rest, "/") {
			return prefix + rest
		}
	}
	return ""
}

func (s *S3) page(ctx context.Context, prefix, after, cursor string) (page objectPage, err error) {
	err = s.retrier.Do(ctx, objectstore.Attempt{Operation: objectstore.OpList, Key: prefix},
		func(ctx context.Context) error {
			var err error
			if page, err = s.sdk.listObjects(ctx, prefix, after, cursor); err != nil {
				return s.failure(ctx, objectstore.OpList, prefix, err)
			}
			return nil
		})
	return page, err
}
