package s3

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/remote"
)

// sdk abstracts over Amazon's and MinIO's client libraries, which differ in their credential sources and in the stores
// that they work with. The libraries' own retries are disabled. There is one method per S3 request, so that
// library-independent logic stays in type S3.
type sdk interface {
	putObject(ctx context.Context, key string, body *remote.BodyReader, put payload) error
	// getObject requests the bytes from first to last, inclusive.
	getObject(ctx context.Context, key string, first, last int64, sse sseHeaders) (objectBody, error)
	headObject(ctx context.Context, key string, sse sseHeaders) (objectHead, error)
	// listObjects returns one page of a listing. cursor comes from the previous page. If it is empty, the page starts with
	// the first key greater than after.
	listObjects(ctx context.Context, prefix, after, cursor string) (objectPage, error)
	deleteObject(ctx context.Context, key string) error
	// deleteObjects deletes keys with a multi-object delete, and returns the keys that could not be deleted.
	deleteObjects(ctx context.Context, keys []string) ([]undeleted, error)

	// createUpload starts a multipart upload. It stores name in the object's user metadata, under the key uploadName, if
	// the store supports that.
	createUpload(ctx context.Context, key, name, class string, checksums bool) (id string, err error)
	putPart(ctx context.Context, key, id string, number int, body *remote.BodyReader, part payload) (etag string,
		err error)
	completeUpload(ctx context.Context, key, id string, parts []uploadedPart) error
	abortUpload(ctx context.Context, key, id string) error
	listUploads(ctx context.Context, prefix string, cursor uploadCursor) (uploadPage, error)

	createBucket(ctx context.Context, region string) error
	versioning(ctx context.Context) (status string, err error)
	// endpoint returns the address to which the library sends requests for the bucket, without contacting the store.
	endpoint(ctx context.Context) (bucketEndpoint, error)

	// responseOf extracts the store's response from an error of the methods above.
	responseOf(err error) storeResponse
}

// storeResponse is an error response. The zero value means that there was no response.
type storeResponse struct {
	status  int    // the HTTP status; 0 if the library hides it
	code    string // the S3 error code, if any
	message string
	region  string // the bucket's region, if the response names it
}

func (a storeResponse) given() bool { return a.status != 0 || a.code != "" }

// isPlainNotFound reports whether the response is a 404 without an S3 error code. Any HTTP server may have sent it, so
// it does not prove that an object is missing.
func (a storeResponse) isPlainNotFound() bool { return a.status == http.StatusNotFound && a.code == "" }

// payload describes the body of a put.
type payload struct {
	size int64
	// checksum is the base64-encoded CRC32C to send. If it is empty, the payload is signed with SHA-256, which costs more
	// CPU, except that Amazon's library leaves it unsigned over HTTPS.
	checksum string
	ifAbsent bool   // send If-None-Match: *
	class    string // the storage class; empty is the default
}

// objectBody is the body of a GET response: a whole object or a range of it.
type objectBody struct {
	io.ReadCloser
	size     int64 // length announced by the response
	ranged   bool  // true if the response has a Content-Range header
	etag     string
	modified time.Time
}

// objectHead is the metadata of an object.
type objectHead struct {
	size      int64
	etag      string // see objectstore.ObjectInfo
	class     string // see objectstore.ObjectInfo
	upload    string // name of the multipart upload that created the object, or ""; see uploadName
	encrypted string // the server-side encryption mode: sseS3, sseKMS, sseC or empty
}

// uploadName is the user metadata key for the random name of the multipart upload that created an object.
const uploadName = "Firn-Upload"

// objectPage is one page of a listing. If more is true, cursor selects the next page.
type objectPage struct {
	objects []objectstore.ObjectInfo
	more    bool
	cursor  string
}

// undeleted is a key that a store would not delete, and why.
type undeleted struct {
	key, code, message string
}

// uploadedPart describes a finished part of a multipart upload. In a slice, index i holds part number i+1.
type uploadedPart struct{ etag, checksum string }

// pendingUpload is a multipart upload that has been neither completed nor aborted.
type pendingUpload struct {
	key, id string
	began   time.Time // zero if the store does not say
}

type uploadCursor struct{ key, id string }

type uploadPage struct {
	uploads []pendingUpload
	more    bool
	cursor  uploadCursor
}
