package archive

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/open"
)

// bucket is an open bucket or container.
type bucket struct {
	store    *objectstore.Store
	written  string        // what precedes the key in File.Name
	identity string        // what precedes the key in File.Path
	reading  *atomic.Int64 // see Finder
	skipped  *[]string     // see Finder
	// formats has the table format of the directories that have been examined, or "" for one that is no table's root.
	formats map[string]string
}

func (f *Finder) bucket(ctx context.Context, where location) (*bucket, error) {
	name := where.written + "?" + where.store.RawQuery
	if b := f.buckets[name]; b != nil {
		return b, nil
	}
	store, err := open.Foreign(ctx, where.store.String(), f.transport)
	if err != nil {
		return nil, err
	}
	if f.buckets == nil {
		f.buckets = map[string]*bucket{}
	}
	f.buckets[name] = &bucket{
		store: store, written: where.written, identity: where.store.Scheme + "://" + where.store.Host + "/",
		reading: &f.reading, skipped: &f.skipped, formats: map[string]string{},
	}
	return f.buckets[name], nil
}

// find implements Finder.Find for a key, prefix or pattern.
func (b *bucket) find(ctx context.Context, key string) (files []*File, warning string, err error) {
	arg := b.written + key
	files, prefix, err := b.expand(ctx, key)
	if err == nil && slices.ContainsFunc(files, mayBeInTable) {
		// A named object only gets a warning, and must be readable with credentials that allow nothing else.
		err = b.findTablesAbove(ctx, prefix)
		if files[0].Name == arg {
			err = ctx.Err()
		}
	}
	switch {
	case err != nil:
		return nil, "", fmt.Errorf("%s: %w", arg, b.explain(err, "list the bucket and read its objects"))
	case len(files) == 0:
		return nil, "", fmt.Errorf("%s: %w; check the key, prefix or pattern", arg, errNoFiles)
	}
	if warning, err = checkTables(arg, files, b.tableOf); err != nil {
		return nil, "", err
	}
	return files, warning, nil
}

// explain adds the store's advice to the error of a request.
func (b *bucket) explain(err error, rights string) error {
	if !errors.As(err, new(*objectstore.Error)) {
		return err
	}
	return b.store.Backend().Explain(err, rights)
}

// expand returns the files that key names, and a prefix of all their keys. As on the local disk, an object or directory
// of that very name takes precedence over a pattern.
func (b *bucket) expand(ctx context.Context, key string) (files []*File, prefix string, err error) {
	wildcard := strings.IndexAny(key, "*?[")
	if !strings.Contains(key, "*") {
		files, prefix, err = b.expandLiteral(ctx, key)
		if wildcard < 0 || len(files) > 0 || err != nil && !errors.Is(err, objectstore.ErrDenied) {
			return files, prefix, err
		}
	}
	root, _ := path.Split(key[:wildcard])
	pattern := strings.Split(strings.TrimRight(key[len(root):], "/"), "/")
	for _, element := range pattern {
		if _, err := path.Match(element, ""); err != nil {
			return nil, "", err
		}
	}
	prefix = root + pattern[0][:strings.IndexAny(pattern[0], `*?[\`)]
	files, err = b.list(ctx, root, prefix, pattern)
	return files, prefix, err
}

// expandLiteral is expand for the name of an object or directory. It asks for the object first, which needs no
// permission to list.
func (b *bucket) expandLiteral(ctx context.Context, key string) (files []*File, prefix string, err error) {
	var named []*File
	var denied error
	prefix = key
	if key != "" && !strings.HasSuffix(key, "/") {
		switch object, err := b.store.Stat(ctx, key); {
		case err == nil && object.Size > 0:
			return []*File{b.file(object)}, key, nil
		case err == nil: // some programs mark a directory with an empty object of its name
			named = []*File{b.file(object)}
		case errors.Is(err, objectstore.ErrDenied): // S3 may respond so for a missing object
			denied = err
		case !errors.Is(err, objectstore.ErrNotFound):
			return nil, "", err
		}
		prefix += "/"
	}
	files, err = b.list(ctx, prefix, prefix, []string{"**"})
	switch {
	case named != nil && len(files) == 0 && (err == nil || errors.Is(err, objectstore.ErrDenied)):
		return named, key, nil
	case err == nil && len(files) == 0:
		err = denied
	}
	return files, prefix, err
}

// list returns the objects with a prefix whose path below the directory root matches a pattern.
func (b *bucket) list(ctx context.Context, root, prefix string, pattern []string) (files []*File, err error) {
	err = b.store.List(ctx, prefix, "", func(object objectstore.ObjectInfo) error {
		b.noteTable(object.Key)
		elements := strings.Split(object.Key[len(root):], "/")
		switch at := slices.IndexFunc(elements, isSkipped); {
		case !matches(pattern, elements):
		case at < 0:
			files = append(files, b.file(object))
		default:
			rest := strings.Join(elements[at+1:], "/")
			if name, all := b.written+object.Key[:len(object.Key)-len(rest)], *b.skipped; len(all) == 0 ||
				all[len(all)-1] != name {
				*b.skipped = append(*b.skipped, name)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return sortByName(files), nil
}

func (b *bucket) file(object objectstore.ObjectInfo) *File {
	return &File{Name: b.written + object.Key, Size: object.Size, ETag: object.ETag, bucket: b}
}

// matches reports whether a path, or one of its directories, matches a valid pattern. Both are split at slashes.
func matches(pattern, elements []string) bool {
	fits, _ := path.Match(pattern[0], elements[0])
	switch {
	case len(pattern) == 1:
		return fits
	case pattern[0] == "**":
		return matches(pattern[1:], elements) || len(elements) > 1 && matches(pattern, elements[1:])
	}
	return fits && len(elements) > 1 && matches(pattern[1:], elements[1:])
}
