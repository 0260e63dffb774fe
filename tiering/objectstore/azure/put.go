package azure

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/xml"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/crc64nvme"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/remote"
)

const (
	// A blob larger than maxSinglePutBytes is uploaded in blocks of blockBytes, which limits the data that is resent after
	// a failure. The S3 back end uses the same sizes.
	maxSinglePutBytes = 64 << 20
	blockBytes        = 16 << 20
	// maxBlocks is Azure's limit on the blocks of a blob. The block size is raised if a blob would need more.
	maxBlocks = 50_000
	// Concurrent uploads divide sharedBlocksInFlight parallel requests among them, but each upload may send at least
	// minBlocksInFlight blocks at a time.
	sharedBlocksInFlight = 16
	minBlocksInFlight    = 4

	scopeHeader = "X-Ms-Encryption-Scope"
	tierHeader  = "X-Ms-Access-Tier"
)

// upload is one attempt to write a blob.
type upload struct {
	*container
	operation objectstore.Operation
	key       string
	body      io.ReaderAt
	size      int64
	options   objectstore.PutOptions
	crc       uint32 // the CRC32C of the ranges that prepare has read
}

var errFinalDot = errors.New("a part of the path ends in a dot, which Azure may remove: use another name")

func hasFinalDot(path string) bool { return strings.Contains(path+"/", "./") }

// checkPut is like objectstore.CheckPut, but also rejects a key with a component that ends in a dot. Azure may remove
// the dot, and would then list the blob under a different name.
func (c *container) checkPut(operation objectstore.Operation, key string, size int64) error {
	if err := objectstore.CheckPut(operation, c.Label(), key, size); err != nil || !hasFinalDot(key) {
		return err
	}
	return objectstore.LocalFailure(operation, c.Label(), key, objectstore.ErrInvalidKey, errFinalDot)
}

func (c *container) Put(
	ctx context.Context, key string, body io.ReaderAt, size int64, options objectstore.PutOptions,
) error {
	if err := c.checkPut(objectstore.OpPut, key, size); err != nil {
		return err
	}
	u := &upload{container: c, operation: objectstore.OpPut, key: key, body: body, size: size, options: options}
	if size > c.maxSinglePutBytes {
		return u.inBlocks(ctx)
	}
	return u.whole(ctx, "")
}

func (c *container) PutIfAbsent(ctx context.Context, key string, data []byte) (bool, error) {
	size := int64(len(data))
	if err := c.checkPut(objectstore.OpPutIfAbsent, key, size); err != nil {
		return false, err
	}
	u := &upload{container: c, operation: objectstore.OpPutIfAbsent, key: key, body: bytes.NewReader(data), size: size}
	err := u.whole(ctx, "*")
	if code := remote.ResponseOf(err).Code; code == "BlobAlreadyExists" || code == "ConditionNotMet" {
		return false, nil
	}
	return err == nil, err
}

// prepare returns the request for the next range of the body. Azure verifies only a CRC64, so the caller's CRC32C is
// computed from the same read, and is verified before the last range is sent.
func (u *upload) prepare(ctx context.Context, position, size int64, query string) (remote.Request, error) {
	sum := crc64nvme.New()
	err := objectstore.ForEachBlock(ctx, u.body, position, size, func(data []byte) error {
		u.crc = crc32.Update(u.crc, objectstore.Castagnoli, data)
		_, err := sum.Write(data)
		return err
	})
	if err != nil {
		err = &remote.BodyError{Err: err}
	} else if position+size == u.size && u.options.HasCRC32C && u.crc != u.options.CRC32C {
		err = fmt.Errorf("%w: %w", objectstore.ErrChecksum, objectstore.ChecksumMismatch(u.options.CRC32C, u.crc))
	}
	return remote.Request{
		Operation: u.operation, Key: u.key, Method: http.MethodPut, URL: u.url(u.key, query),
		Body: u.body, Position: position, Size: size, Sent: u.options.Sent,
		Header: map[string]string{
			"X-Ms-Content-Crc64": base64.StdEncoding.EncodeToString(binary.LittleEndian.AppendUint64(nil, sum.Sum64())),
			scopeHeader:          u.scope,
		},
	}, u.Failure(ctx, u.operation, u.key, err)
}

func (u *upload) whole(ctx context.Context, ifNoneMatch string) error {
	request, err := u.prepare(ctx, 0, u.size, "")
	if err != nil {
		return err
	}
	maps.Copy(request.Header, map[string]string{
		"X-Ms-Blob-Type": "BlockBlob", tierHeader: u.Classes.Of(u.key, u.options), "If-None-Match": ifNoneMatch,
	})
	return u.Do(ctx, request)
}

func (u *upload) inBlocks(ctx context.Context) error {
	ids, err := u.sendBlocks(ctx)
	if err != nil {
		return err
	}
	// A <Latest> element matches committed as well as uncommitted blocks, so the request can be repeated after a lost
	// response.
	list := xml.Header + "<BlockList><Latest>" + strings.Join(ids, "</Latest><Latest>") + "</Latest></BlockList>"
	err = u.Retry(ctx, remote.Request{
		Operation: u.operation, Key: u.key, Method: http.MethodPut, URL: u.url(u.key, "comp=blocklist"),
		Body: strings.NewReader(list), Size: int64(len(list)),
		Header: map[string]string{
			"Content-Type": "application/xml", scopeHeader: u.scope, tierHeader: u.Classes.Of(u.key, u.options),
		},
	})
	if remote.ResponseOf(err).Code == "InvalidBlockList" { // another write of the key has discarded the blocks
		return remote.WithKind(err, objectstore.ErrUnavailable)
	}
	return err
}

// sendBlocks uploads the body as uncommitted blocks, in parallel, and returns their ids in order. The ids have a random
// prefix, because all writers of a key share its set of uncommitted blocks.
func (u *upload) sendBlocks(ctx context.Context) (ids []string, err error) {
	name := fmt.Sprintf("%016x%016x", u.Retrier.Random(), u.Retrier.Random())
	size := max(u.blockBytes, (u.size+maxBlocks-1)/maxBlocks)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(max(minBlocksInFlight, sharedBlocksInFlight/int(u.sending.Add(1))))
	defer u.sending.Add(-1)
	for position := int64(0); position < u.size; position += size {
		id := base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%s%07d", name, len(ids)))
		request, err := u.prepare(ctx, position, min(size, u.size-position), "comp=block&blockid="+url.QueryEscape(id))
		if err != nil {
			// Prefer the error of a failed block: that failure cancels ctx, which makes prepare fail too.
			return nil, cmp.Or(group.Wait(), err)
		}
		ids = append(ids, id)
		group.Go(func() error { return u.Retry(ctx, request) })
	}
	return ids, group.Wait()
}

// AbortUploads has nothing to do: Azure discards uncommitted blocks after a week.
func (c *container) AbortUploads(context.Context, time.Time) (int, error) { return 0, nil }
