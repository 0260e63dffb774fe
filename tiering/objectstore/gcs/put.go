package gcs

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/remote"
)

const (
	// An object larger than maxSinglePutBytes is uploaded in chunks of chunkBytes, which limits the data that is resent
	// after a failure. Chunks are large because they cannot be sent in parallel. Their size must be a multiple of 256 KiB.
	maxSinglePutBytes = 64 << 20
	chunkBytes        = 64 << 20
	// abortTimeout is the time limit for canceling a failed upload.
	abortTimeout = 10 * time.Second

	jsonType   = "application/json; charset=UTF-8"
	objectType = "application/octet-stream"
)

// upload is one attempt to write an object.
type upload struct {
	*bucket
	key     string
	body    io.ReaderAt
	size    int64
	options objectstore.PutOptions

	// The state of a resumable upload.
	session string // URL of the upload session
	stored  int64  // bytes that Google has confirmed
	done    bool
}

func (b *bucket) Put(
	ctx context.Context, key string, body io.ReaderAt, size int64, options objectstore.PutOptions,
) error {
	if err := objectstore.CheckPut(objectstore.OpPut, b.Label(), key, size); err != nil {
		return err
	}
	u := &upload{bucket: b, key: key, body: body, size: size, options: options}
	if size > b.maxSinglePutBytes {
		return u.inChunks(ctx)
	}
	return u.whole(ctx, objectstore.OpPut, "")
}

func (b *bucket) PutIfAbsent(ctx context.Context, key string, data []byte) (bool, error) {
	u := &upload{bucket: b, key: key, body: bytes.NewReader(data), size: int64(len(data))}
	if err := objectstore.CheckPut(objectstore.OpPutIfAbsent, b.Label(), key, u.size); err != nil {
		return false, err
	}
	err := u.whole(ctx, objectstore.OpPutIfAbsent, "0")
	response := remote.ResponseOf(err)
	if response.Status != http.StatusPreconditionFailed {
		return err == nil, err
	}
	// Status 412 does not prove that the object exists: a policy rejects a write with the same status and reason. Unless
	// the message is a known one, check with Stat.
	if strings.Contains(response.Message, "you specified did not hold") ||
		strings.EqualFold(response.Message, "Precondition Failed") {
		return false, nil
	}
	if _, statErr := b.Stat(ctx, key); statErr == nil || errors.Is(statErr, objectstore.ErrUnavailable) {
		return false, statErr
	}
	return false, err
}

func (b *bucket) uploadURL(query string) string {
	return b.endpoint + "/upload/storage/v1/b/" + b.name + "/o?" + query
}

func (u *upload) startURL(kind, ifGeneration string) string {
	return u.uploadURL(remote.Query(map[string]string{
		"uploadType": kind, "name": u.key, "kmsKeyName": u.kmsKey, "ifGenerationMatch": ifGeneration,
	}))
}

// resource returns the new object's metadata as JSON. It includes crc, so that Google rejects the upload if the data
// does not match.
func (u *upload) resource(crc uint32) string {
	fields := map[string]string{
		"name": u.key, "contentType": objectType,
		"crc32c": base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc)),
	}
	if class := u.Classes.Of(u.key, u.options); class != "" {
		fields["storageClass"] = class
	}
	text, _ := json.Marshal(fields) // marshaling strings cannot fail
	return string(text)
}

func (u *upload) whole(ctx context.Context, operation objectstore.Operation, ifGeneration string) error {
	body, crc, err := remote.CheckBody(ctx, u.body, u.size, u.options)
	if err != nil {
		return u.Failure(ctx, operation, u.key, err)
	}
	boundary := fmt.Sprintf("%016x%016x", u.Retrier.Random(), u.Retrier.Random())
	part := func(kind string) string { return "--" + boundary + "\r\nContent-Type: " + kind + "\r\n\r\n" }
	f := framed{
		head: part(jsonType) + u.resource(crc) + "\r\n" + part(objectType), tail: "\r\n--" + boundary + "--\r\n",
		body: io.NewSectionReader(body, 0, u.size), sent: u.options.Sent,
	}
	return u.mutate(ctx, remote.Request{
		Operation: operation, Key: u.key, Method: http.MethodPost, URL: u.startURL("multipart", ifGeneration),
		Header: map[string]string{"Content-Type": "multipart/related; boundary=" + boundary},
		Body:   f, Size: int64(len(f.head)+len(f.tail)) + u.size,
	})
}

// framed is an io.ReaderAt over the concatenation of head, body and tail, which form a multipart request.
type framed struct {
	head, tail string
	body       *io.SectionReader
	sent       func(bytes int64) // reports bytes read from body; may be nil
}

func (f framed) ReadAt(p []byte, position int64) (n int, err error) {
	start := int64(len(f.head))
	n = copy(p, f.head[min(position, start):])
	at := position + int64(n) - start
	if want := int(min(int64(len(p)-n), f.body.Size()-at)); want > 0 {
		got, err := f.body.ReadAt(p[n:n+want], at)
		if f.sent != nil {
			f.sent(int64(got))
		}
		n, at = n+got, at+int64(got)
		if got < want {
			return n, err
		}
	}
	if n == len(p) {
		return n, nil
	}
	more, err := strings.NewReader(f.tail).ReadAt(p[n:], at-f.body.Size())
	return n + more, err
}

// inChunks writes the object with a resumable upload. The object becomes visible when its last chunk is stored.
func (u *upload) inChunks(ctx context.Context) error {
	crc, err := remote.Verify(ctx, u.body, u.size, u.options)
	if err == nil {
		err = u.start(ctx, crc)
	}
	if err != nil {
		return u.Failure(ctx, objectstore.OpPut, u.key, err)
	}
	for !u.done && err == nil {
		err = u.advance(ctx)
	}
	if isSessionLost(err) {
		return remote.WithKind(err, objectstore.ErrUnavailable)
	}
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
		defer cancel()
		// Cancel the session and ignore the result: Google reports success with status 499, and a session that is not
		// canceled expires after a week.
		_ = u.Do(ctx, remote.Request{Operation: objectstore.OpAbortUploads, Key: u.key, Method: http.MethodDelete,
			URL: u.session})
	}
	return err
}

// isSessionLost reports whether err means that a resumable upload cannot continue and must start over.
func isSessionLost(err error) bool {
	r := remote.ResponseOf(err)
	return r.Status == http.StatusNotFound || r.Status == http.StatusGone ||
		r.Status == http.StatusBadRequest && r.Kind == objectstore.ErrUnavailable
}

func (u *upload) start(ctx context.Context, crc uint32) error {
	resource := strings.NewReader(u.resource(crc))
	return u.Retry(ctx, remote.Request{
		Operation: objectstore.OpPut, Key: u.key, Method: http.MethodPost, URL: u.startURL("resumable", ""),
		Header: map[string]string{"Content-Type": jsonType, "X-Upload-Content-Length": strconv.FormatInt(u.size, 10)},
		Body:   resource, Size: resource.Size(),
		Read: func(_ context.Context, response *http.Response) error {
			location, err := url.Parse(response.Header.Get("Location"))
			if err != nil || !location.Query().Has("upload_id") {
				return fmt.Errorf("the response names no upload session: %w", objectstore.ErrMisbehaves)
			}
			// Use only the query of the returned URL: a response must not choose the host that receives the token.
			u.session = u.uploadURL(location.RawQuery)
			return nil
		},
	})
}

// advance sends the next chunk, with retries. Each retry first asks the store how many bytes it has received.
func (u *upload) advance(ctx context.Context) error {
	before, failed := u.stored, false
	attempt := objectstore.Attempt{Operation: objectstore.OpPut, Key: u.key, Bytes: min(u.chunkBytes, u.size)}
	return u.Retrier.Do(ctx, attempt, func(ctx context.Context) (err error) {
		if failed {
			err = u.send(ctx, 0)
		}
		failed = true
		if err == nil && !u.done {
			err = u.send(ctx, min(u.chunkBytes, u.size-u.stored))
		}
		if isSessionLost(err) {
			return remote.WithKind(err, nil)
		}
		if err == nil && !u.done && u.stored <= before {
			err = errors.New("the store has kept nothing of a chunk")
		}
		return u.Failure(ctx, objectstore.OpPut, u.key, err)
	})
}

// send sends the next size bytes, and updates u.stored or u.done from the response. Google may keep only some of the
// bytes. A size of 0 just queries the upload's progress.
func (u *upload) send(ctx context.Context, size int64) error {
	span := "*"
	if size > 0 {
		span = fmt.Sprintf("%d-%d", u.stored, u.stored+size-1)
	}
	return u.Do(ctx, remote.Request{
		Operation: objectstore.OpPut, Key: u.key, Method: http.MethodPut, URL: u.session,
		Header: map[string]string{"Content-Range": fmt.Sprintf("bytes %s/%d", span, u.size)},
		Body:   u.body, Position: u.stored, Size: size, Sent: u.options.Sent, Accept: http.StatusPermanentRedirect,
		Read: u.readState,
	})
}

func (u *upload) readState(ctx context.Context, response *http.Response) error {
	if response.StatusCode != http.StatusPermanentRedirect {
		var created object
		err := remote.Decode(json.Unmarshal, &created)(ctx, response)
		if err == nil && created.Size != u.size {
			err = fmt.Errorf("it has stored %d of %d bytes: %w", created.Size, u.size, objectstore.ErrMisbehaves)
		}
		u.done = err == nil
		return err
	}
	last := int64(-1)
	if header := response.Header.Get("Range"); header != "" {
		if _, err := fmt.Sscanf(header, "bytes=0-%d", &last); err != nil || last < 0 || last >= u.size {
			return fmt.Errorf("it confirms the invalid range %q: %w", header, objectstore.ErrMisbehaves)
		}
	}
	u.stored = last + 1
	return nil
}

// AbortUploads has nothing to do: sessions cannot be listed, and expire after a week.
func (b *bucket) AbortUploads(context.Context, time.Time) (int, error) { return 0, nil }
