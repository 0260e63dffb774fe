package s3

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/remote"
)

// versioningEnabled is the versioning status of a bucket that currently keeps versions. The status is empty if
// versioning has never been enabled.
const versioningEnabled = "Enabled"

// ListVersions implements Versions.
func (s *S3) ListVersions(ctx context.Context, prefix string, visit func(objectstore.Version) error) error {
	ctx, watch := remote.WatchProgress(ctx, s.setup.Policy.AttemptTimeout)
	defer watch.Stop()
	var visitErr error
	see := func(version objectstore.Version, current bool) bool {
		watch.Touch()
		if !current && strings.HasPrefix(version.Key, prefix) && objectstore.CheckKey(version.Key) == nil {
			visitErr = visit(version)
		}
		return visitErr == nil
	}
	if status, err := s.sdk.versioning(ctx); err != nil || status != "" {
		err := s.listVersions(ctx, prefix, see)
		if err != nil && (status != "" || s.statusOf(err) != http.StatusNotImplemented) {
			return needs("s3:ListBucketVersions", s.failure(ctx, objectstore.OpList, prefix, err))
		}
	}
	for cursor, more := (uploadCursor{}), true; more && visitErr == nil; {
		page, err := s.sdk.listUploads(ctx, prefix, cursor)
		if err != nil && s.statusOf(err) != http.StatusNotImplemented {
			return needs("s3:ListBucketMultipartUploads", s.failure(ctx, objectstore.OpList, prefix, err))
		}
		for _, upload := range page.uploads {
			if !see(objectstore.Version{Key: upload.key, ID: upload.id, Kind: objectstore.UnfinishedUpload}, false) {
				break
			}
		}
		cursor, more = page.cursor, page.more && page.cursor != uploadCursor{}
	}
	return visitErr
}

// versionPage is one page of a version listing, in Amazon's or Google's format. Google offers a header that selects
// Amazon's format, but reportedly rejects it in requests with an AWS signature.
type versionPage struct {
	XMLName                          xml.Name
	EncodingType                     string
	IsTruncated                      bool
	NextKeyMarker                    string
	NextVersionIDMarker              string `xml:"NextVersionIdMarker"`
	NextMarker, NextGenerationMarker string
	Version, DeleteMarker            []struct {
		Key, Generation string
		ID              string `xml:"VersionId"`
		IsLatest        *bool
	}
	Contents []struct{} // non-empty if the store listed objects instead of versions
}

func (p *versionPage) decode(key string) (string, error) {
	if p.EncodingType != "url" {
		return key, nil
	}
	return url.QueryUnescape(key)
}

// each calls visit for each version and delete marker on the page, and reports whether the listing should continue. For
// a delete marker, current is always false.
func (p *versionPage) each(visit func(version objectstore.Version, current bool) bool) (bool, error) {
	if len(p.Contents) > 0 {
		return false, &responseError{storeResponse{status: http.StatusNotImplemented, message: "it does not list versions"}}
	}
	if !strings.HasPrefix(p.XMLName.Local, "List") {
		return false, fmt.Errorf("the response is <%s> instead of a listing: %w", p.XMLName.Local, objectstore.ErrMisbehaves)
	}
	for i, entry := range append(p.Version, p.DeleteMarker...) {
		key, err := p.decode(entry.Key)
		version := objectstore.Version{Key: key, ID: cmp.Or(entry.ID, entry.Generation), Generation: entry.ID == ""}
		current := entry.IsLatest == nil || *entry.IsLatest
		if i >= len(p.Version) && current {
			version.Kind, current = objectstore.DeleteMarker, false
		}
		if err != nil || !visit(version, current) {
			return false, err
		}
	}
	return true, nil
}

// listVersions calls visit for each version and delete marker under prefix, until visit returns false.
func (s *S3) listVersions(
	ctx context.Context, prefix string, visit func(version objectstore.Version, current bool) bool,
) error {
	for query := (url.Values{"versions": {""}, "prefix": {prefix}, "encoding-type": {"url"}}); ; {
		var page versionPage
		if err := s.request(ctx, http.MethodGet, "", query, &page); err != nil {
			return err
		}
		if more, err := page.each(visit); !more || !page.IsTruncated {
			return err
		}
		keyName, idName := "key-marker", "version-id-marker"
		if page.NextKeyMarker == "" {
			keyName, idName = "marker", "generation-marker"
		}
		id := cmp.Or(page.NextVersionIDMarker, page.NextGenerationMarker)
		key, err := page.decode(cmp.Or(page.NextKeyMarker, page.NextMarker))
		if err != nil || key == "" || key == query.Get(keyName) && id == query.Get(idName) {
			return fmt.Errorf("a truncated listing has no new marker: %w", objectstore.ErrMisbehaves)
		}
		query.Set(keyName, key)
		query.Del(idName)
		if id != "" {
			query.Set(idName, id)
		}
	}
}

// DeleteVersion implements Versions.
func (s *S3) DeleteVersion(ctx context.Context, version objectstore.Version) error {
	if version.ID == "" { // without an id, the request would delete the current object
		return s.misbehaves(objectstore.OpDelete, version.Key, "it lists a version without an id")
	}
	if version.Kind == objectstore.UnfinishedUpload {
		return needs("s3:AbortMultipartUpload", s.abortUpload(ctx, version.Key, version.ID))
	}
	query := url.Values{"versionId": {version.ID}}
	if version.Generation {
		query = url.Values{"generation": {version.ID}}
	}
	err := s.request(ctx, http.MethodDelete, version.Key, query, nil)
	if err == nil || s.isAlreadyGone(err) {
		return nil
	}
	reply := s.responseOf(err)
	text := strings.ToLower(reply.message)
	// The id is from the store's own listing. versitygw calls it invalid once the version is gone.
	if reply.status == http.StatusBadRequest && strings.Contains(text, "invalid version id") {
		return nil
	}
	// Detect an object lock by the message, because stores have no common error code for it.
	if strings.Contains(text, "object lock") || strings.Contains(text, "worm protected") {
		return &objectstore.Error{Operation: objectstore.OpDelete, Bucket: s.name(), Key: version.Key,
			Status: remote.StatusText(reply.status, reply.code),
			Kind:   objectstore.ErrLocked, Err: objectstore.ErrLiftLock}
	}
	return needs("s3:DeleteObjectVersion", s.failure(ctx, objectstore.OpDelete, version.Key, err))
}

// needs adds the name of the required permission to err if its kind is ErrDenied.
func needs(permission string, err error) error {
	var failure *objectstore.Error
	if errors.As(err, &failure) && failure.Kind == objectstore.ErrDenied {
		failure.Err = fmt.Errorf("%w (allow %s)", failure.Err, permission)
	}
	return err
}
