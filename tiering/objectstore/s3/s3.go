package s3

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/remote"
)

// Config is the address of a bucket and the options of its requests.
type Config struct {
	Scheme    string // URL scheme: s3 or minio
	Bucket    string
	Endpoint  string // http(s)://HOST[:PORT]; empty selects Amazon's regional endpoint
	Region    string
	PathStyle bool // put the bucket name in the URL path, not in the host name
	Styled    bool // true if the URL sets path_style explicitly
	FIPS      bool // use Amazon's FIPS-certified endpoints
	DualStack bool // use Amazon's dual-stack (IPv4 and IPv6) endpoints
	Checksums bool // send the CRC32C of uploads, which a few stores reject
	// StorageClass is the storage class of segment objects that are expected to be kept for at least that class's minimum
	// storage duration. Other objects, and all objects if it is empty, get the store's default class.
	StorageClass string
	// IdleTimeout is the time without progress after which a transfer is canceled. The default is 15 s.
	IdleTimeout time.Duration
	// Transport carries the requests.
	Transport http.RoundTripper
	// Heavy is the background work budget, with which Amazon's library yields to live traffic while it builds a request.
	// It may be nil.
	Heavy *heavy.Budget

	encryption encryption

	// credentials, if not nil, replaces the credentials from the environment. It applies only to s3:// URLs.
	credentials func(context.Context) (objectstore.Credentials, error)
}

// S3 is a bucket in an S3-compatible store. It leaves retries to objectstore.Retrying, except that it retries each
// request of a multipart upload, listing or deletion itself, so that one failure does not repeat the whole operation.
//
// If the store rejects If-None-Match, or the probe finds that the header is ignored, PutIfAbsent checks for the key,
// writes the object, and reads it back. This fallback is not safe against concurrent writers.
type S3 struct {
	sdk           sdk
	credentials   *remote.CredentialCache
	config        Config
	retrier       *objectstore.Retrier
	logger        *slog.Logger
	setup         objectstore.Setup
	connection    *remote.Connection
	traffic       *recognizer
	classes       remote.Classes
	prefix, place string
	checksums     atomic.Bool  // true if uploads include a CRC32C
	conditional   atomic.Bool  // true if If-None-Match is believed to work
	oneByOne      atomic.Bool  // true if the store rejects multi-object deletes
	sending       atomic.Int32 // number of multipart uploads that are sending their parts

	// These default to the constants of the same names. Tests lower them.
	maxSinglePutBytes int64
	partBytes         int64
}

var _ objectstore.Backend = (*S3)(nil)

// newS3 returns a bucket that sends its requests through the given SDK. It does no I/O.
func newS3(library sdk, credentials *remote.CredentialCache, config Config, setup objectstore.Setup) *S3 {
	s := &S3{sdk: library, credentials: credentials, config: config, retrier: setup.Retrier, logger: setup.Logger,
		setup: setup, traffic: &recognizer{},
		maxSinglePutBytes: maxSinglePutBytes, partBytes: partBytes}
	s.classes.Segments, s.classes.Standard = remote.ClassNamed(config.StorageClass), "STANDARD"
	s.checksums.Store(config.Checksums)
	s.conditional.Store(true)
	return s
}

// statusOf returns the HTTP status in an error, or 0 if there was no response or the library hides its status.
func (s *S3) statusOf(err error) int {
	if err == nil {
		return 0
	}
	return s.responseOf(err).status
}

// Get implements Bucket.
func (s *S3) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	if err := s.setup.CheckRead(objectstore.OpGet, s.name(), key, offset); err != nil {
		return 0, err
	}
	if len(dst) == 0 {
		return 0, nil
	}
	ctx, watch := remote.WatchProgress(ctx, s.config.IdleTimeout)
	defer watch.Stop()
	n, err := s.get(ctx, watch, key, offset, dst)
	var end *endOfObject
	if errors.As(err, &end) {
		return n, objectstore.PastEnd(s.name(), key, offset+int64(len(dst)), end.size)
	}
	if err != nil {
		return n, s.failure(ctx, objectstore.OpGet, key, err)
	}
	return n, nil
}

// endOfObject reports that the object ends before the requested range does.
type endOfObject struct{ size int64 }

// Error implements error.
func (e *endOfObject) Error() string { return fmt.Sprintf("the object has %d bytes", e.size) }

func (s *S3) get(ctx context.Context, watch *remote.Progress, key string, offset int64, dst []byte) (int, error) {
	var body objectBody
	err := s.withKey(func(sse sseHeaders) (err error) {
		body, err = s.sdk.getObject(ctx, key, offset, offset+int64(len(dst))-1, sse)
		return err
	})
	if s.statusOf(err) == http.StatusRequestedRangeNotSatisfiable {
		return 0, &endOfObject{size: offset} // an upper bound: the object may be shorter
	}
	if err != nil {
		return 0, err
	}
	defer body.Close()
	if err := objectstore.CheckETag(ctx, s.name(), key, body.etag, body.modified); err != nil {
		return 0, err
	}
	coming := body.size
	if !body.ranged && (offset > 0 || coming > int64(len(dst))) {
		return 0, s.misbehaves(objectstore.OpGet, key, "it ignores ranges and sends the whole object")
	}
	n := 0
	for n < len(dst) && err == nil {
		var more int
		more, err = body.Read(dst[n:])
		n += more
		watch.Touch()
	}
	switch {
	case n == len(dst):
		return n, nil
	case err == io.EOF && int64(n) == coming:
		return n, &endOfObject{size: offset + coming}
	case err == io.EOF, errors.Is(err, io.ErrUnexpectedEOF):
		return n, errCut(int64(n), coming)
	}
	return n, err
}

// errCut returns the error for a response body that ended before its announced length. It does not wrap
// io.ErrUnexpectedEOF, which callers would take to mean that the object ends there.
func errCut(got, announced int64) error {
	return fmt.Errorf("the body was truncated after %d of %d bytes", got, announced)
}

// Stat implements Bucket.
func (s *S3) Stat(ctx context.Context, key string) (objectstore.ObjectInfo, error) {
	if err := s.setup.CheckRead(objectstore.OpStat, s.name(), key, 0); err != nil {
		return objectstore.ObjectInfo{}, err
	}
	var head objectHead
	err := s.withKey(func(sse sseHeaders) (err error) {
		head, err = s.sdk.headObject(ctx, key, sse)
		return err
	})
	if err != nil && s.responseOf(err).isPlainNotFound() {
		// A response to HEAD has no error body. Use a GET to distinguish a missing object from a missing bucket or a proxy's
		// 404.
		if _, getErr := s.Get(ctx, key, 0, make([]byte, 1)); getErr != nil {
			return objectstore.ObjectInfo{}, getErr
		}
	}
	if err != nil {
		return objectstore.ObjectInfo{}, s.failure(ctx, objectstore.OpStat, key, err)
	}
	if head.size == 0 { // with versioning, SeaweedFS reports a directory as an empty object
		if _, err := s.Get(ctx, key, 0, make([]byte, 1)); errors.Is(err, objectstore.ErrNotFound) {
			return objectstore.ObjectInfo{}, err
		}
	}
	return objectstore.ObjectInfo{Key: key, Size: head.size, ETag: head.etag, Class: head.class}, nil
}

// maxKeysPerDelete is S3's limit on the keys in one multi-object delete.
const maxKeysPerDelete = 1000

// Delete implements Bucket.
func (s *S3) Delete(ctx context.Context, keys ...string) error {
	for _, key := range keys {
		if err := objectstore.CheckGet(objectstore.OpDelete, s.name(), key, 0); err != nil {
			return err
		}
	}
	for some := range slices.Chunk(keys, maxKeysPerDelete) {
		if s.oneByOne.Load() {
			if err := s.deleteEach(ctx, some); err != nil {
				return err
			}
			continue
		}
		err := s.deleteBatch(ctx, some)
		if len(some) > 1 && isRejection(ctx, err) {
			err = s.deleteOneByOne(ctx, some, err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// deleteOneByOne deletes keys individually after the store has rejected a multi-object delete. If that works, it turns
// off multi-object deletes. Otherwise it returns rejection.
func (s *S3) deleteOneByOne(ctx context.Context, keys []string, rejection error) error {
	if s.deleteBatch(ctx, keys[:1]) != nil || s.deleteEach(ctx, keys[1:]) != nil {
		return rejection // the first error is the relevant one
	}
	if s.oneByOne.CompareAndSwap(false, true) {
		s.logger.Warn("object store rejects multi-object deletes; deleting objects one by one",
			"bucket", s.name(), "err", rejection)
	}
	return nil
}

// deleteEach makes one request for each key, several at a time.
func (s *S3) deleteEach(ctx context.Context, keys []string) error {
	for _, err := range limit.Ordered(ctx, limit.Window[string]{Items: objectstore.MaxRequests}, limit.Each(keys),
		func(ctx context.Context, key string) (string, error) { return key, s.deleteBatch(ctx, []string{key}) }) {
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *S3) deleteBatch(ctx context.Context, keys []string) error {
	return s.retrier.Do(ctx, objectstore.Attempt{Operation: objectstore.OpDelete, Key: keys[0]},
		func(ctx context.Context) error {
			return s.deleteSome(ctx, keys)
		})
}

func (s *S3) deleteSome(ctx context.Context, keys []string) error {
	if len(keys) == 1 {
		if err := s.sdk.deleteObject(ctx, keys[0]); err != nil && !s.isAlreadyGone(err) {
			return s.failure(ctx, objectstore.OpDelete, keys[0], err)
		}
		return nil
	}
	failed, err := s.sdk.deleteObjects(ctx, keys)
	if err != nil {
		return s.failure(ctx, objectstore.OpDelete, keys[0], err)
	}
	for _, one := range failed {
		if one.code == codeNoSuchKey {
			continue
		}
		return &objectstore.Error{Operation: objectstore.OpDelete, Bucket: s.name(), Key: one.key, Status: one.code,
			Kind: kindOfCode(one.code),
			Err:  errors.New(one.message)}
	}
	return nil
}

// PutIfAbsent implements Bucket.
func (s *S3) PutIfAbsent(ctx context.Context, key string, data []byte) (bool, error) {
	if err := objectstore.CheckPut(objectstore.OpPutIfAbsent, s.name(), key, int64(len(data))); err != nil {
		return false, err
	}
	if !s.conditional.Load() {
		return s.putIfUnseen(ctx, key, data)
	}
	err := s.putBytes(ctx, key, data, putOnly{ifAbsent: true})
	switch reply := s.responseOf(err); {
	case reply.status == http.StatusPreconditionFailed:
		return false, nil
	case reply.status == http.StatusNotImplemented, reply.code == "NotImplemented":
		s.conditional.Store(false)
		return s.putIfUnseen(ctx, key, data)
	}
	if err != nil {
		return false, s.failure(ctx, objectstore.OpPutIfAbsent, key, err)
	}
	return true, nil
}

// putIfUnseen emulates PutIfAbsent for a store without conditional writes: it checks for the key, writes the object and
// reads it back. It is not safe against concurrent writers.
func (s *S3) putIfUnseen(ctx context.Context, key string, data []byte) (bool, error) {
	if _, err := s.Stat(ctx, key); err == nil || !errors.Is(err, objectstore.ErrNotFound) {
		return false, err
	}
	if err := s.putBytes(ctx, key, data, putOnly{}); err != nil {
		return false, s.failure(ctx, objectstore.OpPutIfAbsent, key, err)
	}
	return objectstore.Holds(ctx, s, key, data)
}

// putOnly holds the options of a single PUT request.
type putOnly struct {
	ifAbsent bool
	class    string
	sent     func(bytes int64) // progress callback; see objectstore.PutOptions.Sent
}

// putBytes is putObject for a byte slice.
func (s *S3) putBytes(ctx context.Context, key string, data []byte, only putOnly) error {
	only.class = s.classes.Of(key, objectstore.PutOptions{})
	return s.putObject(ctx, key, bytes.NewReader(data), int64(len(data)), crc32.Checksum(data, objectstore.Castagnoli),
		only)
}

// putObject writes an object with a single PUT request. crc is the CRC32C of body.
func (s *S3) putObject(ctx context.Context, key string, body io.ReaderAt, size int64, crc uint32, only putOnly) error {
	ctx, watch := remote.WatchProgress(ctx, s.config.IdleTimeout)
	defer watch.Stop()
	reader := remote.NewBodyReader(body, 0, size, watch, only.sent)
	defer reader.End()
	err := s.sdk.putObject(ctx, key, reader,
		payload{size: size, checksum: s.declare(crc), ifAbsent: only.ifAbsent, class: only.class})
	return reader.Explain(ctx, err)
}

// declare returns a checksum as a header value, or "" if checksums are disabled.
func (s *S3) declare(crc uint32) string {
	if !s.checksums.Load() {
		return ""
	}
	return base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc))
}

// misbehaves returns the error for a protocol violation, which is not retried.
func (s *S3) misbehaves(operation objectstore.Operation, key, format string, args ...any) error {
	return &objectstore.Error{Operation: operation, Bucket: s.name(), Key: key, Status: "misbehaving store",
		Err: fmt.Errorf(format, args...)}
}

func (s *S3) name() string { return s.config.Scheme + "://" + s.config.Bucket }
