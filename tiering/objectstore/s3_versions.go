package objectstore

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
)

// versioningEnabled is the status of a bucket that keeps versions now. One that never has kept any has no status.
const versioningEnabled = "Enabled"

// ListVersions implements Versions.
func (s *S3) ListVersions(ctx context.Context, prefix string, visit func(Version) error) error {
	ctx, watch := watchProgress(ctx, s.retrier.policy.AttemptTimeout)
	defer watch.stop()
	var visitErr error
	see := func(version Version, current bool) bool {
		if watch.touch(); !current && strings.HasPrefix(version.Key, prefix) && CheckKey(version.Key) == nil {
			visitErr = visit(version)
		}
		return visitErr == nil
	}
	if status, err := s.sdk.versioning(ctx); err != nil || status != "" {
		err := s.sdk.listVersions(ctx, prefix, see)
		if err != nil && (status != "" || s.statusOf(err) != http.StatusNotImplemented) {
			return needs("s3:ListBucketVersions", s.failure(ctx, OpList, prefix, err))
		}
	}
	for cursor, more := (uploadCursor{}), true; more && visitErr == nil; {
		page, err := s.sdk.listUploads(ctx, prefix, cursor)
		if err != nil && s.statusOf(err) != http.StatusNotImplemented {
			return needs("s3:ListBucketMultipartUploads", s.failure(ctx, OpList, prefix, err))
		}
		for _, upload := range page.uploads {
			if !see(Version{Key: upload.key, ID: upload.id, Kind: UnfinishedUpload}, false) {
				break
			}
		}
		cursor, more = page.cursor, page.more && page.cursor != uploadCursor{}
	}
	return visitErr
}

// DeleteVersion implements Versions.
func (s *S3) DeleteVersion(ctx context.Context, version Version) error {
	if version.ID == "" { // the request would delete the current object
		return s.misbehaves(OpDelete, version.Key, "it lists a version without an id")
	}
	if version.Kind == UnfinishedUpload {
		return needs("s3:AbortMultipartUpload", s.abortUpload(ctx, version.Key, version.ID))
	}
	err := s.sdk.deleteVersion(ctx, version.Key, version.ID)
	if err == nil || s.isAlreadyGone(err) {
		return nil
	}
	// Stores have no common code for a lock.
	said := s.sdk.answer(err)
	text := strings.ToLower(said.message)
	if strings.Contains(text, "object lock") || strings.Contains(text, "worm protected") {
		return &Error{Operation: OpDelete, Bucket: s.name(), Key: version.Key, Status: statusText(said.status, said.code),
			Kind: ErrLocked, Err: errLiftLock}
	}
	return needs("s3:DeleteObjectVersion", s.failure(ctx, OpDelete, version.Key, err))
}

// needs names the permission that a denied request requires.
func needs(permission string, err error) error {
	var failure *Error
	if errors.As(err, &failure) && failure.Kind == ErrDenied {
		failure.Err = fmt.Errorf("%w (allow %s)", failure.Err, permission)
	}
	return err
}
