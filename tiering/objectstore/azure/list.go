package azure

import (
	"context"
	"encoding/xml"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/remote"
)

// The values of container.namespace.
const (
	unknownNamespace int32 = iota
	flatNamespace
	hierarchicalNamespace
)

// maxSortedKeys bounds the memory of a listing in a hierarchical namespace to about 200 MB.
const maxSortedKeys = 1_000_000

// blob is an entry of a listing.
type blob struct {
	Name struct {
		Text    string `xml:",chardata"`
		Encoded bool   `xml:",attr"` // true if the name had to be encoded, and so cannot be a valid key
	}
	Snapshot         string
	VersionID        string `xml:"VersionId"`
	IsCurrentVersion bool
	Size             int64  `xml:"Properties>Content-Length"`
	ResourceType     string `xml:"Properties>ResourceType"` // only in a hierarchical namespace
	ETag             string `xml:"Properties>Etag"`
	AccessTier       string `xml:"Properties>AccessTier"`
	IsFolder         string `xml:"Metadata>hdi_isfolder"` // "true" for the directories of Hadoop and of Data Lake Storage
}

func (b blob) info() objectstore.ObjectInfo {
	return objectstore.ObjectInfo{
		Key: b.Name.Text, Size: b.Size, ETag: objectstore.ETag(b.ETag, time.Time{}), Class: b.AccessTier,
	}
}

// pager returns a Pager that lists the blobs under prefix. If start begins with prefix, the listing begins at that key
// (inclusive).
func (c *container) pager(prefix, start, include, size string) remote.Pager[blob] {
	return func(ctx context.Context, cursor string) ([]blob, string, error) {
		query := map[string]string{
			"restype": "container", "comp": "list", "prefix": prefix, "include": include, "maxresults": size, "marker": cursor,
		}
		if cursor == "" && strings.HasPrefix(start, prefix) {
			query["startFrom"] = start
		}
		var page struct {
			XMLName    xml.Name `xml:"EnumerationResults"`
			Blobs      []blob   `xml:"Blobs>Blob"`
			NextMarker string
		}
		err := c.Do(ctx, remote.Request{
			Operation: objectstore.OpList, Key: prefix, Method: http.MethodGet, URL: c.url("", remote.Query(query)),
			Read: remote.Decode(xml.Unmarshal, &page),
		})
		for i := 0; c.Foreign && i < len(page.Blobs); i++ {
			if name := &page.Blobs[i].Name; name.Encoded {
				if text, err := url.PathUnescape(name.Text); err == nil {
					name.Text, name.Encoded = text, false
				}
			}
		}
		return slices.DeleteFunc(page.Blobs, func(b blob) bool { return b.Name.Encoded }), page.NextMarker, err
	}
}

// findNamespace determines whether the account's namespace is flat or hierarchical, and caches the result. It inspects
// a listed blob, because Get Account Information needs more permissions. It returns unknownNamespace if the prefix has
// no blobs or the listing fails.
func (c *container) findNamespace(ctx context.Context, prefix string) (int32, error) {
	namespace := c.namespace.Load()
	if namespace != unknownNamespace {
		return namespace, nil
	}
	err := remote.EachEntry(ctx, c.Client, prefix, c.pager(prefix, "", "", "10"), func(b blob) error {
		namespace = flatNamespace
		if b.ResourceType != "" {
			namespace = hierarchicalNamespace
		}
		c.namespace.Store(namespace)
		return fs.SkipAll
	})
	return namespace, objectstore.IgnoreSkipAll(err)
}

func (c *container) Traits() objectstore.Traits {
	traits := c.Client.Traits()
	traits.MayListAll = c.namespace.Load() != flatNamespace
	return traits
}

func (c *container) List(ctx context.Context, prefix, startAfter string, visit remote.Visitor) error {
	return c.ListInOrder(ctx, prefix, startAfter, visit, func(visit remote.Visitor) error {
		if c.Foreign {
			return c.listForeign(ctx, prefix, visit)
		}
		switch namespace, err := c.findNamespace(ctx, prefix); namespace {
		case unknownNamespace:
			return err
		case hierarchicalNamespace:
			return c.listSorted(ctx, prefix, visit)
		}
		return remote.EachEntry(ctx, c.Client, prefix, c.pager(prefix, startAfter, "", remote.PageSize(ctx)),
			func(b blob) error { return visit(b.info()) })
	})
}

// listForeign visits the blobs under prefix that are not directories, in the order of the store.
func (c *container) listForeign(ctx context.Context, prefix string, visit remote.Visitor) error {
	pager := c.pager(prefix, "", "metadata", remote.PageSize(ctx))
	return remote.EachEntry(ctx, c.Client, prefix, pager, func(b blob) error {
		if b.ResourceType == "directory" || strings.EqualFold(b.IsFolder, "true") {
			return nil
		}
		return visit(b.info())
	})
}

// listSorted visits the blobs under prefix in byte order. It must read and sort the whole listing first, because a
// hierarchical namespace orders the slash before all other bytes.
func (c *container) listSorted(ctx context.Context, prefix string, visit remote.Visitor) error {
	var objects []objectstore.ObjectInfo
	err := remote.EachEntry(ctx, c.Client, prefix, c.pager(prefix, "", "", ""), func(b blob) error {
		if len(objects) == maxSortedKeys {
			return objectstore.LocalFailure(objectstore.OpList, c.Label(), prefix, nil, fmt.Errorf("the prefix has more than "+
				"%d files, which is the limit in a hierarchical namespace: use an account without one", maxSortedKeys))
		}
		if b.ResourceType != "directory" {
			objects = append(objects, b.info())
		}
		return nil
	})
	slices.SortFunc(objects, func(a, b objectstore.ObjectInfo) int { return strings.Compare(a.Key, b.Key) })
	for i := 0; i < len(objects) && err == nil; i++ {
		err = visit(objects[i])
	}
	return err
}

// ListVersions implements objectstore.Versions. It lists snapshots and noncurrent versions, but not soft-deleted blobs
// or uncommitted blocks, which firn cannot delete and KeptCopies reports instead.
func (c *container) ListVersions(ctx context.Context, prefix string, visit func(objectstore.Version) error) error {
	namespace, err := c.findNamespace(ctx, objectstore.Below(c.Prefix))
	if err != nil || namespace == hierarchicalNamespace { // a hierarchical namespace has no blob versions
		return err
	}
	pager := c.pager(prefix, "", "snapshots,versions", remote.PageSize(ctx))
	return remote.EachEntry(ctx, c.Client, prefix, pager, func(b blob) error {
		switch key := b.Name.Text; {
		case !remote.Owns(prefix, key):
		case b.Snapshot != "":
			return visit(objectstore.Version{Key: key, ID: "snapshot=" + url.QueryEscape(b.Snapshot)})
		case b.VersionID != "" && !b.IsCurrentVersion:
			return visit(objectstore.Version{Key: key, ID: "versionid=" + url.QueryEscape(b.VersionID)})
		}
		return nil
	})
}
