package gcs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strconv"
	"strings"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/remote"
)

// pager returns a Pager over the objects whose keys have prefix and are at or after start. If versions is true, it
// includes noncurrent generations.
func (b *bucket) pager(prefix, start string, versions bool) remote.Pager[object] {
	return func(ctx context.Context, cursor string) ([]object, string, error) {
		var page struct {
			Kind, NextPageToken string
			Items               []object
		}
		err := b.Do(ctx, remote.Request{
			Operation: objectstore.OpList, Key: prefix, Method: http.MethodGet, Read: remote.Decode(json.Unmarshal, &page),
			URL: b.url() + "/o?" + remote.Query(map[string]string{
				"prefix": prefix, "startOffset": start, "pageToken": cursor, "maxResults": remote.PageSize(ctx),
				"versions": strconv.FormatBool(versions), "prettyPrint": "false",
				"fields": "kind,nextPageToken,items(name,size,generation,storageClass,timeDeleted)",
			}),
		})
		if err == nil && page.Kind != "storage#objects" {
			err = fmt.Errorf("the response is not a listing; check the endpoint: %w", objectstore.ErrMisbehaves)
		}
		return page.Items, page.NextPageToken, b.Failure(ctx, objectstore.OpList, prefix, err)
	}
}

func (b *bucket) List(ctx context.Context, prefix, startAfter string, visit remote.Visitor) error {
	return b.ListInOrder(ctx, prefix, startAfter, visit, func(visit remote.Visitor) error {
		return remote.EachEntry(ctx, b.Client, prefix, b.pager(prefix, startAfter, false), func(o object) error {
			return visit(o.info())
		})
	})
}

// ListVersions visits the noncurrent generations under prefix. It omits soft-deleted objects and unfinished uploads,
// which firn cannot delete; KeptCopies describes both.
func (b *bucket) ListVersions(ctx context.Context, prefix string, visit func(objectstore.Version) error) error {
	return remote.EachEntry(ctx, b.Client, prefix, b.pager(prefix, "", true), func(o object) error {
		// Some emulators set TimeDeleted to the zero time for a current object.
		if o.TimeDeleted == "" || strings.HasPrefix(o.TimeDeleted, "0001-") || !remote.Owns(prefix, o.Name) {
			return nil
		}
		return visit(objectstore.Version{Key: o.Name, ID: o.Generation, Generation: true})
	})
}

// confirmMissing converts a 404 that does not state what is missing to ErrNotFound, provided that a listing confirms
// that the object or generation is absent. Such a 404 could also refer to the bucket, or come from a proxy. In all
// other cases it returns err unchanged.
func (b *bucket) confirmMissing(ctx context.Context, key, generation string, err error) error {
	if remote.ResponseOf(err).Status != http.StatusNotFound || !errors.Is(err, objectstore.ErrUnavailable) {
		return err
	}
	listErr := remote.EachEntry(ctx, b.Client, key, b.pager(key, "", generation != ""), func(o object) error {
		switch {
		case o.Name > key:
			return fs.SkipAll
		case generation == "" || o.Generation == generation:
			return err
		}
		return nil
	})
	if objectstore.IgnoreSkipAll(listErr) != nil {
		return err
	}
	return remote.WithKind(err, objectstore.ErrNotFound)
}
