package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/retry"
)

const (
	// askInterval is how often a store that has not answered yet is asked whether it does: one that is started together
	// with the node is there within seconds.
	askInterval = time.Second
	// startPatience is how long a start waits for a store before it goes on without.
	startPatience = 6 * time.Second
	// probeInterval is how often it is told that a store is away, and how often one that answers is probed again.
	probeInterval = 30 * time.Second
	// staleInterval is how often stale uploads are looked for.
	staleInterval = time.Hour
	// staleAge is how old an upload must be before it is aborted, unless it is known to be in use. It is far above any
	// difference between clocks with which a store still accepts signatures (15 minutes).
	staleAge = 6 * time.Hour
)

// Store is a bucket as a node uses it: below the folder its URL names, instrumented, and retrying. The bucket's own
// upkeep comes with it.
type Store struct {
	Bucket
	place   string // for messages: where the store is, without secrets
	label   string // of metrics
	logger  *slog.Logger
	retrier *Retrier
	limiter *Limiter
	folder  string
	rights  string      // what whoever uses it needs to be allowed to do, for messages
	guest   bool        // opened by OpenAsGuest
	s3      *S3         // nil if the bucket is another kind
	traffic *traffic    // nil likewise
	closer  io.Closer   // nil if there is nothing to close
	probed  atomic.Bool // the store has shown that it does what is asked of it

	directory *Directory // nil if the bucket is another kind
	// inUse is Dependencies.InUse.
	inUse func(key string) bool
}

// String says where the store is.
func (s *Store) String() string { return s.place }

// Unwrap returns the bucket, for VersionsOf.
func (s *Store) Unwrap() Bucket { return s.Bucket }

// Run keeps the store in order: it probes a store that could not be reached at the start until it can, and aborts
// uploads that nobody works on any more, at once and every hour. It returns when ctx ends.
func (s *Store) Run(ctx context.Context) error {
	prefix := s.probePrefix() // a probe that fails leaves its objects behind
	for wait := askInterval; !s.probed.Load(); {
		if retry.Sleep(ctx, wait) != nil {
			return nil
		}
		err := s.probeWithin(ctx, prefix, probeInterval)
		if err == nil || ctx.Err() != nil {
			continue
		}
		s.logger.Error("object store is not usable", "err", err)
		if wait = probeInterval; s.s3 != nil && errors.Is(err, ErrUnavailable) {
			wait = askInterval // it has been waited for
		}
	}
	for {
		aborted, err := s.AbortStaleUploads(ctx, staleAge)
		if err != nil && ctx.Err() == nil {
			s.logger.Warn("failed to abort stale multipart uploads", "err", err)
		}
		if aborted > 0 {
			s.logger.Info("aborted stale multipart uploads", "bucket", s.place, "uploads", aborted)
		}
		if retry.Sleep(ctx, staleInterval) != nil {
			return nil
		}
	}
}

// AbortStaleUploads gives up multipart uploads that began longer ago than age, and counts them.
func (s *Store) AbortStaleUploads(ctx context.Context, age time.Duration) (int, error) {
	if s.s3 == nil {
		return 0, nil
	}
	return s.s3.AbortStaleUploads(ctx, s.folder, time.Now().Add(-age), s.inUse)
}

// Close releases what the store holds open. It must not be used any more.
func (s *Store) Close() error {
	if s.s3 != nil {
		s.s3.credentials.close()
	}
	if s.closer == nil {
		return nil
	}
	return s.closer.Close()
}

// Probe makes the store do once what it is going to be asked for: put, whole and in parts, ranged get, list,
// put-if-absent, delete of several objects. It finds out what the store does not support and how to do without, and
// makes a missing bucket, except in Amazon's store. Its error says what is wrong and where, so that it can be put
// right. What is not wrong yet is logged: clocks that differ, and what the bucket does with objects by itself.
func (s *Store) Probe(ctx context.Context) error {
	return s.probeWithin(ctx, s.probePrefix(), startPatience)
}

func (s *Store) probePrefix() string { return fmt.Sprintf("probe/%016x", s.retrier.random()) }

// probeWithin is Probe of a store that may take so long to answer at all.
func (s *Store) probeWithin(ctx context.Context, prefix string, patience time.Duration) error {
	err := s.noteSkew(s.probe(ctx, prefix, patience))
	if err != nil {
		return fmt.Errorf("probe the object store %s: %w%s", s.place, err, s.advice(err))
	}
	if s.s3 != nil {
		s.warnOfLimits(ctx, prefix)
	}
	s.probed.Store(true)
	return nil
}

func (s *Store) probe(ctx context.Context, prefix string, patience time.Duration) error {
	if s.s3 != nil {
		if err := s.s3.ensureBucket(ctx, s.folder, patience, s.logger); err != nil {
			return err
		}
	}
	if s.directory != nil { // without retries, which would delay the start
		if err := s.directory.checkRoot(); err != nil {
			return s.directory.failure(OpList, "", err)
		}
	}
	key, inParts, content := prefix+"-whole", prefix+"-in-parts", []byte("firn was here")
	if err := s.probePut(ctx, key, content); err != nil {
		return err
	}
	if err := s.probeParts(ctx, inParts, content); err != nil {
		return err
	}
	if err := s.probeRead(ctx, key, content); err != nil {
		return err
	}
	if err := s.probeClass(ctx, prefix+"-in-class", content); err != nil {
		return err
	}
	created, err := s.Bucket.PutIfAbsent(ctx, key, []byte("firn was here again"))
	if err != nil {
		return err
	}
	if created && s.s3 != nil {
		s.s3.conditional.Store(false)
	}
	if err := s.Bucket.Delete(ctx, key, inParts); err != nil {
		return err
	}
	for _, deleted := range []string{key, inParts} {
		if _, err := s.Bucket.Stat(ctx, deleted); !errors.Is(err, ErrNotFound) {
			return fmt.Errorf("%s still exists after its deletion: %w", deleted, errors.Join(errMisbehaves, err))
		}
	}
	return nil
}

// errMisbehaves is the reason to refuse a store that answers, but not as a store should.
var errMisbehaves = errors.New("the store does not behave like S3")

// probePut puts an object with one request.
func (s *Store) probePut(ctx context.Context, key string, content []byte) error {
	err := s.withoutChecksumsIfNeeded(ctx, func() error {
		return s.Bucket.Put(ctx, key, readerAt(content), int64(len(content)), PutOptions{})
	})
	if err != nil || s.s3 == nil {
		return err
	}
	return s.s3.probeEncryption(ctx, below(s.folder)+key)
}

// probeParts puts an object as large ones are put. A store that refuses that is still good for small ones.
func (s *Store) probeParts(ctx context.Context, key string, content []byte) error {
	if s.s3 == nil {
		return nil
	}
	err := s.withoutChecksumsIfNeeded(ctx, func() error {
		return s.s3.putMultipart(ctx, below(s.folder)+key, readerAt(content), int64(len(content)), PutOptions{})
	})
	if !isRejection(ctx, err) {
		return err
	}
	s.logger.Error("object store rejects multipart uploads: SEGMENTS LARGER THAN 64 MIB CANNOT BE UPLOADED; set a "+
		"smaller segment.bytes on tiered topics, or use another store", "bucket", s.place, "err", err)
	return nil
}

// isRejection reports whether a request failed for what it is: it was allowed and reached the store, and will never do.
func isRejection(ctx context.Context, err error) bool {
	var failure *Error
	return errors.As(err, &failure) && failure.Kind == nil && ctx.Err() == nil
}

// withoutChecksumsIfNeeded tries without checksums what a store refuses with them.
func (s *Store) withoutChecksumsIfNeeded(ctx context.Context, put func() error) error {
	err := put()
	if s.s3 == nil || !isRejection(ctx, err) || !s.s3.checksums.Load() {
		return err
	}
	s.s3.checksums.Store(false)
	if put() != nil {
		s.s3.checksums.Store(true)
		return err // the first error is the one to look into
	}
	s.logger.Warn("object store rejects CRC32C checksums, so they are not sent; set checksum=off in the URL to make "+
		"this explicit",
		"bucket", s.place, "status", StatusOf(err))
	return nil
}

func (s *Store) probeRead(ctx context.Context, key string, content []byte) error {
	part := make([]byte, 4)
	if _, err := s.Bucket.Get(ctx, key, 5, part); err != nil {
		return err
	}
	if string(part) != string(content[5:9]) {
		return fmt.Errorf("a ranged read of %s returned %q instead of %q: %w", key, part, content[5:9], errMisbehaves)
	}
	found := false
	err := s.Bucket.List(ctx, "probe/", "", func(info ObjectInfo) error {
		found = found || info.Key == key && info.Size == int64(len(content))
		return nil
	})
	if err == nil && !found {
		err = fmt.Errorf("%s is not listed after it was written: %w", key, errMisbehaves)
	}
	return err
}
