package s3

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/remote"
)

const (
	// maxSinglePutBytes is the largest object that is written with one request. It covers most small segments, and bounds
	// what is sent again after a failure.
	maxSinglePutBytes = 64 << 20
	// partBytes is the part size of multipart uploads. Servers accept a part of this size as one chunk, and larger parts
	// are no faster.
	partBytes = 16 << 20
	// A multipart upload may send sharedPartsInFlight/n parts at a time, but at least minPartsInFlight, where n is the
	// number of uploads running when it starts. A single upload can then saturate the link to a distant store, and ten
	// stay below MaxRequests.
	sharedPartsInFlight = 16
	minPartsInFlight    = 4
	// maxParts is S3's limit on the parts of an upload. The part size is raised if an object would need more.
	maxParts = 10_000
	// abortTimeout is the time limit for aborting a failed upload. If the abort fails, AbortStaleUploads cleans up later.
	abortTimeout = 10 * time.Second
)

// Put implements Bucket.
func (s *S3) Put(ctx context.Context, key string, body io.ReaderAt, size int64, options objectstore.PutOptions) error {
	if err := objectstore.CheckPut(objectstore.OpPut, s.name(), key, size); err != nil {
		return err
	}
	if size > s.maxSinglePutBytes {
		return s.putMultipart(ctx, key, body, size, options)
	}
	body, crc, err := remote.CheckBody(ctx, body, size, options)
	if err != nil {
		return s.failure(ctx, objectstore.OpPut, key, err)
	}
	only := putOnly{sent: options.Sent, class: s.classes.Of(key, options)}
	if err := s.putObject(ctx, key, body, size, crc, only); err != nil {
		return s.failure(ctx, objectstore.OpPut, key, err)
	}
	return nil
}

// upload is one multipart upload.
type upload struct {
	s    *S3
	key  string
	name string // random tag; identifies the object that this upload creates
	id   string
	body io.ReaderAt
	size int64
	sent func(bytes int64)
}

// putMultipart puts an object in parts. The object appears, whole, when the upload is completed.
func (s *S3) putMultipart(
	ctx context.Context, key string, body io.ReaderAt, size int64, options objectstore.PutOptions,
) error {
	name := fmt.Sprintf("%016x%016x", s.retrier.Random(), s.retrier.Random())
	u := &upload{s: s, key: key, name: name, body: body, size: size, sent: options.Sent}
	if err := u.create(ctx, s.classes.Of(key, options)); err != nil {
		return err
	}
	parts, crc, err := u.sendParts(ctx)
	if err == nil && options.HasCRC32C && crc != options.CRC32C {
		err = s.failure(ctx, objectstore.OpPut, key,
			fmt.Errorf("%w: %w", objectstore.ErrChecksum, objectstore.ChecksumMismatch(options.CRC32C, crc)))
	}
	if err == nil {
		err = u.complete(ctx, parts)
		if errors.Is(err, errUploadGone) && u.arrived(ctx) {
			return nil
		}
	}
	if err != nil {
		u.abort(ctx)
	}
	var failure *objectstore.Error
	if errors.As(err, &failure) && failure.Kind == errUploadGone {
		again := *failure
		again.Kind, again.Attempts = objectstore.ErrUnavailable, 0
		return &again
	}
	return err
}

func (u *upload) create(ctx context.Context, class string) error {
	what := objectstore.Attempt{Operation: objectstore.OpPut, Key: u.key}
	return u.s.retrier.Do(ctx, what, func(ctx context.Context) (err error) {
		if u.id, err = u.s.sdk.createUpload(ctx, u.key, u.name, class, u.s.checksums.Load()); err != nil {
			return u.s.failure(ctx, objectstore.OpPut, u.key, err)
		}
		return nil
	})
}

// sendParts uploads the parts in parallel, and returns them with the CRC32C of the whole body. It computes the
// checksums in one sequential pass, while earlier parts are being sent.
func (u *upload) sendParts(ctx context.Context) ([]uploadedPart, uint32, error) {
	size := max(u.s.partBytes, (u.size+maxParts-1)/maxParts)
	parts := make([]uploadedPart, (u.size+size-1)/size)
	whole := uint32(0)
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(max(minPartsInFlight, sharedPartsInFlight/int(u.s.sending.Add(1))))
	defer u.s.sending.Add(-1)
	for i := range parts {
		position := int64(i) * size
		length := min(size, u.size-position)
		part := uint32(0)
		err := objectstore.ForEachBlock(groupCtx, u.body, position, length, func(block []byte) error {
			part, whole = crc32.Update(part, objectstore.Castagnoli, block), crc32.Update(whole, objectstore.Castagnoli, block)
			return nil
		})
		if err != nil {
			// Prefer the error of a failed part: that failure cancels groupCtx, which makes this read fail too.
			if partErr := group.Wait(); partErr != nil {
				return nil, 0, partErr
			}
			return nil, 0, u.s.failure(ctx, objectstore.OpPut, u.key, &remote.BodyError{Err: err})
		}
		group.Go(func() (err error) {
			parts[i], err = u.sendPart(groupCtx, i+1, position, length, part)
			return err
		})
	}
	return parts, whole, group.Wait()
}

func (u *upload) sendPart(ctx context.Context, number int, position, length int64, crc uint32) (uploadedPart, error) {
	part := uploadedPart{checksum: u.s.declare(crc)}
	err := u.s.retrier.Do(ctx, objectstore.Attempt{Operation: objectstore.OpPut, Key: u.key, Bytes: length},
		func(ctx context.Context) error {
			ctx, watch := remote.WatchProgress(ctx, u.s.config.IdleTimeout)
			defer watch.Stop()
			reader := remote.NewBodyReader(u.body, position, length, watch, u.sent)
			defer reader.End()
			etag, err := u.s.sdk.putPart(ctx, u.key, u.id, number, reader, payload{size: length, checksum: part.checksum})
			if err = reader.Explain(ctx, err); err != nil {
				return u.s.failure(ctx, objectstore.OpPut, u.key, err)
			}
			part.etag = etag
			return nil
		})
	return part, err
}

func (u *upload) complete(ctx context.Context, parts []uploadedPart) error {
	// Allow as much time as for sending the whole object, because the store may have to copy the parts to join them.
	what := objectstore.Attempt{Operation: objectstore.OpPut, Key: u.key, Bytes: u.size}
	return u.s.retrier.Do(ctx, what, func(ctx context.Context) error {
		if err := u.s.sdk.completeUpload(ctx, u.key, u.id, parts); err != nil {
			return u.s.failure(ctx, objectstore.OpPut, u.key, err)
		}
		return nil
	})
}

// arrived reports whether the object under u.key was created by this upload. It distinguishes a completed upload whose
// response was lost from an aborted one: a retry gets NoSuchUpload in both cases.
func (u *upload) arrived(ctx context.Context) bool {
	head, err := u.s.ownHead(ctx, u.key)
	return err == nil && head.upload == u.name && head.size == u.size
}

// ownHead returns the metadata of an object that this client has written.
func (s *S3) ownHead(ctx context.Context, key string) (head objectHead, err error) {
	err = s.retrier.Do(ctx, objectstore.Attempt{Operation: objectstore.OpStat, Key: key},
		func(ctx context.Context) (err error) {
			if head, err = s.sdk.headObject(ctx, key, s.config.encryption.ofUpload()); err != nil {
				return s.failure(ctx, objectstore.OpStat, key, err)
			}
			return nil
		})
	return head, err
}

// abort aborts a failed or cancelled upload, so that its parts are not billed. If that fails too, the upload is aborted
// later as stale.
func (u *upload) abort(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	if err := u.s.abortUpload(ctx, u.key, u.id); err != nil {
		u.s.logger.Warn("failed to abort a failed multipart upload; it will be aborted later as stale", "err", err)
	}
}

func (s *S3) abortUpload(ctx context.Context, key, id string) error {
	if err := s.sdk.abortUpload(ctx, key, id); err != nil && !s.isAlreadyGone(err) {
		return s.failure(ctx, objectstore.OpAbortUploads, key, err)
	}
	return nil
}

// AbortStaleUploads aborts the multipart uploads under dir that began before the given time, and returns their number.
// If inUse is not nil, it is called with each key relative to dir, and returning true keeps the upload. Nothing is
// found on MinIO, which lists uploads only by exact key and aborts them itself after a day.
func (s *S3) AbortStaleUploads(ctx context.Context, dir string, before time.Time, inUse func(key string) bool) (
	aborted int, err error,
) {
	var cursor uploadCursor
	for {
		page, err := s.sdk.listUploads(ctx, objectstore.Below(dir), cursor)
		if err != nil {
			return aborted, s.failure(ctx, objectstore.OpAbortUploads, dir, err)
		}
		for _, upload := range page.uploads {
			if upload.began.IsZero() || !upload.began.Before(before) ||
				inUse != nil && inUse(strings.TrimPrefix(upload.key, objectstore.Below(dir))) {
				continue
			}
			if err := s.abortUpload(ctx, upload.key, upload.id); err != nil {
				return aborted, err
			}
			aborted++
		}
		if !page.more || page.cursor == (uploadCursor{}) {
			return aborted, nil
		}
		cursor = page.cursor
	}
}
