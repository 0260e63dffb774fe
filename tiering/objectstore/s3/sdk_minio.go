package s3

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	miniocredentials "github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/remote"
)

// minioSDK implements sdk with MinIO's library, for minio:// URLs.
type minioSDK struct {
	client     *minio.Core
	bucket     string
	region     string
	encryption encryption
}

var _ sdk = (*minioSDK)(nil)

// newMinio returns a minioSDK for the bucket in cfg. It does no I/O. The endpoint must be valid.
func newMinio(cfg Config, credentials *remote.CredentialCache) (*minioSDK, error) {
	if err := s3utils.CheckValidBucketNameStrict(cfg.Bucket); err != nil {
		return nil, fmt.Errorf("bucket %q: %w", cfg.Bucket, err)
	}
	endpoint, err := url.Parse(cfg.Endpoint)
	if err != nil {
		return nil, err
	}
	lookup := minio.BucketLookupDNS
	if cfg.PathStyle {
		lookup = minio.BucketLookupPath
	}
	client, err := minio.NewCore(endpoint.Host, &minio.Options{
		Creds: miniocredentials.New(&minioProvider{credentials: credentials}), Secure: endpoint.Scheme == "https",
		Transport: renewing{exactCodes{cfg.Transport}, credentials}, Region: cfg.Region, BucketLookup: lookup,
		MaxRetries: 1,
	})
	if err != nil {
		return nil, fmt.Errorf("the object store's endpoint %s: %w", cfg.Endpoint, err)
	}
	return &minioSDK{client: client, bucket: cfg.Bucket, region: cfg.Region, encryption: cfg.encryption}, nil
}

// minioProvider supplies the cached credentials to MinIO's library, which calls one method at a time.
type minioProvider struct {
	credentials *remote.CredentialCache
	// The credentials last returned to the library, which uses them until IsExpired returns true.
	given objectstore.Credentials
}

func (p *minioProvider) RetrieveWithCredContext(cc *miniocredentials.CredContext) (miniocredentials.Value, error) {
	ctx := context.Background()
	if cc != nil && cc.Context != nil {
		ctx = cc.Context
	}
	found, _, usable := p.credentials.Look()
	var err error
	if !usable || found.FromFile {
		found, err = p.credentials.Get(ctx)
	}
	p.given = found
	return miniocredentials.Value{AccessKeyID: found.ID, SecretAccessKey: found.Secret, SessionToken: found.Token,
		Expiration: found.Expires, SignerType: miniocredentials.SignatureV4}, err
}

func (p *minioProvider) Retrieve() (miniocredentials.Value, error) {
	return p.RetrieveWithCredContext(nil)
}

// IsExpired implements miniocredentials.Provider. The library blocks all requests while it retrieves credentials, so
// credentials that are merely due for renewal do not count as expired, unless they come from a file. The renewing
// transport renews them instead.
func (p *minioProvider) IsExpired() bool {
	current, fresh, usable := p.credentials.Look()
	return !usable || current != p.given || current.FromFile && !fresh // reading a file is quick
}

// renewing is an http.RoundTripper that renews credentials when their renewal is due. Only the first request waits for
// the renewal; concurrent requests keep using the old credentials while they are valid.
type renewing struct {
	next        http.RoundTripper
	credentials *remote.CredentialCache
}

// RoundTrip implements http.RoundTripper.
func (r renewing) RoundTrip(request *http.Request) (*http.Response, error) {
	// Ignore the result, because this request is already signed. A later request retries a failed renewal, and reports the
	// failure once the credentials have expired.
	_, _ = r.credentials.Get(request.Context())
	return r.next.RoundTrip(request)
}

var errNoCredentials = errors.New(
	"no credentials found in the environment, in the MinIO or AWS configuration files, or from a role")

// placeholderKey is the dummy access key in the config file that MinIO's mc client creates on its first run.
const placeholderKey = "YOUR-ACCESS-KEY-HERE"

// minioCredentials returns a function that looks for credentials where MinIO's tools do: in the environment, in config
// files, and from the machine's role. Like Amazon's tools, it honors AWS_EC2_METADATA_DISABLED.
func minioCredentials(transport http.RoundTripper) remote.FetchCredentials {
	client := &http.Client{Transport: transport, Timeout: remote.CredentialsRequestTimeout}
	// file is the file-based provider that has supplied keys before, if any. It needs no lock, because the cache runs one
	// fetch at a time.
	var file miniocredentials.Provider
	return func(ctx context.Context) (objectstore.Credentials, error) {
		providers := []miniocredentials.Provider{
			&miniocredentials.EnvMinio{}, &miniocredentials.EnvAWS{},
			&miniocredentials.FileMinioClient{}, &profileProvider{},
		}
		elsewhere := os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") + os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") +
			os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI")
		if elsewhere != "" || !strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true") {
			providers = append(providers, &miniocredentials.IAM{Client: client})
		}
		// Keep to the same file, so that a fetch while it is being replaced does not fall back to the machine's role.
		if file != nil {
			providers = []miniocredentials.Provider{file}
		}
		var failures error
		for _, provider := range providers {
			found, err := provider.RetrieveWithCredContext(&miniocredentials.CredContext{Client: client, Context: ctx})
			if err == nil && found.AccessKeyID != "" && found.SecretAccessKey != "" && found.AccessKeyID != placeholderKey {
				if found.Expiration.IsZero() && readsFile(ctx, provider) {
					file = provider
				}
				return objectstore.Credentials{ID: found.AccessKeyID, Secret: found.SecretAccessKey, Token: found.SessionToken,
					Expires: found.Expiration, FromFile: file != nil}, nil
			}
			if err != nil && !errors.Is(err, os.ErrNotExist) {
				failures = err // Keep the last error. It normally comes from the role provider, and may be temporary.
			}
			if failures != nil && ctx.Err() != nil {
				break // the remaining providers would only report the timeout
			}
		}
		if failures != nil {
			return objectstore.Credentials{}, fmt.Errorf("%w: %w", errNoCredentials, failures)
		}
		return objectstore.Credentials{}, errNoCredentials
	}
}

func readsFile(ctx context.Context, provider miniocredentials.Provider) bool {
	switch provider.(type) {
	case *miniocredentials.FileMinioClient:
		return true
	case *profileProvider:
		return len(credentialProcess(ctx)) == 0
	}
	return false
}

// hashed returns the hex SHA-256 of body for the request signature, and rewinds body. It returns "" if the payload has
// a checksum, and so need not be signed.
func hashed(body *remote.BodyReader, put payload) (string, error) {
	if put.checksum != "" {
		return "", nil
	}
	hash := sha256.New()
	if _, err := io.Copy(hash, body); err != nil {
		return "", err
	}
	_, err := body.Seek(0, io.SeekStart)
	return hex.EncodeToString(hash.Sum(nil)), err
}

// minioSSE adapts sseHeaders to the library's encrypt.ServerSide interface. The library's own implementations cannot
// set the bucket key header.
type minioSSE sseHeaders

// Type implements encrypt.ServerSide.
func (m minioSSE) Type() encrypt.Type {
	switch modeOf(m[sseHeader], m[customerAlgorithmHeader]) {
	case sseC:
		return encrypt.SSEC
	case sseKMS:
		return encrypt.KMS
	}
	return encrypt.S3
}

// Marshal implements encrypt.ServerSide.
func (m minioSSE) Marshal(header http.Header) {
	for name, value := range m {
		header.Set(name, value)
	}
}

const checksumName = "X-Amz-Checksum-Crc32c"

func (m *minioSDK) putObject(ctx context.Context, key string, body *remote.BodyReader, put payload) error {
	hash, err := hashed(body, put)
	if err != nil {
		return err
	}
	options := minio.PutObjectOptions{ContentType: contentType, DisableContentSha256: true,
		ServerSideEncryption: minioSSE(m.encryption.ofNewObject()), StorageClass: put.class}
	if put.checksum != "" {
		options.UserMetadata = map[string]string{checksumName: put.checksum}
	}
	if put.ifAbsent {
		options.SetMatchETagExcept("*")
	}
	_, err = m.client.PutObject(ctx, m.bucket, key, body, put.size, "", hash, options)
	return err
}

func (m *minioSDK) getObject(ctx context.Context, key string, first, last int64, sse sseHeaders) (objectBody, error) {
	options := minio.GetObjectOptions{ServerSideEncryption: minioSSE(sse)}
	if err := options.SetRange(first, last); err != nil {
		return objectBody{}, err
	}
	body, info, header, err := m.client.GetObject(ctx, m.bucket, key, options)
	if err != nil {
		return objectBody{}, err
	}
	return objectBody{ReadCloser: body, size: info.Size, ranged: header.Get("Content-Range") != "",
		etag: header.Get("ETag"), modified: info.LastModified}, nil
}

func (m *minioSDK) headObject(ctx context.Context, key string, sse sseHeaders) (objectHead, error) {
	info, err := m.client.StatObject(ctx, m.bucket, key, minio.StatObjectOptions{ServerSideEncryption: minioSSE(sse)})
	return objectHead{size: info.Size, upload: info.UserMetadata[uploadName],
		class:     classOf(info.Metadata.Get("X-Amz-Storage-Class")),
		etag:      objectstore.ETag(info.ETag, info.LastModified),
		encrypted: modeOf(info.Metadata.Get(sseHeader), info.Metadata.Get(customerAlgorithmHeader))}, err
}

// keysPerPage is S3's limit for one page of a listing.
const keysPerPage = 1000

// listObjects uses the last key as its cursor, because the library hides the store's continuation tokens.
func (m *minioSDK) listObjects(ctx context.Context, prefix, after, cursor string) (objectPage, error) {
	owner, size := false, cmp.Or(objectstore.PageSize(ctx), keysPerPage)
	var page objectPage
	if cursor != "" {
		after = cursor
	}
	for object := range m.client.ListObjectsIter(ctx, m.bucket, minio.ListObjectsOptions{
		Prefix: prefix, StartAfter: after, Recursive: true, MaxKeys: size, FetchOwner: &owner,
	}) {
		if reply := m.responseOf(object.Err); reply.status == 0 && reply.code == "NotImplemented" {
			return objectPage{more: true}, nil // the library's error for a missing continuation token
		}
		if object.Err != nil {
			return objectPage{}, object.Err
		}
		page.objects = append(page.objects, objectstore.ObjectInfo{Key: object.Key, Size: object.Size,
			ETag: objectstore.ETag(object.ETag, object.LastModified), Class: classOf(object.StorageClass)})
		if len(page.objects) == size {
			page.more, page.cursor = true, object.Key
			break
		}
	}
	return page, ctx.Err() // the library's iterator does not report cancellation
}

func (m *minioSDK) deleteObject(ctx context.Context, key string) error {
	return m.client.RemoveObject(ctx, m.bucket, key, minio.RemoveObjectOptions{})
}

func (m *minioSDK) deleteObjects(ctx context.Context, keys []string) ([]undeleted, error) {
	results, err := m.client.RemoveObjectsWithIter(ctx, m.bucket, func(yield func(minio.ObjectInfo) bool) {
		for _, key := range keys {
			if !yield(minio.ObjectInfo{Key: key}) {
				return
			}
		}
	}, minio.RemoveObjectsOptions{})
	if err != nil {
		return nil, err
	}
	var failed []undeleted
	for result := range results {
		if result.Err == nil {
			continue
		}
		found := m.responseOf(result.Err)
		if found.status != 0 || found.code == "" { // the whole request failed, not just this key
			return nil, result.Err
		}
		failed = append(failed, undeleted{key: result.ObjectName, code: found.code, message: found.message})
	}
	return failed, ctx.Err()
}

func (m *minioSDK) createUpload(ctx context.Context, key, name, class string, checksums bool) (string, error) {
	options := minio.PutObjectOptions{ContentType: contentType, UserMetadata: map[string]string{uploadName: name},
		ServerSideEncryption: minioSSE(m.encryption.ofNewObject()), StorageClass: class}
	if checksums {
		options.UserMetadata["X-Amz-Checksum-Algorithm"] = "CRC32C"
	}
	return m.client.NewMultipartUpload(ctx, m.bucket, key, options)
}

func (m *minioSDK) putPart(ctx context.Context, key, id string, number int, body *remote.BodyReader, part payload) (
	string, error,
) {
	hash, err := hashed(body, part)
	if err != nil {
		return "", err
	}
	options := minio.PutObjectPartOptions{Sha256Hex: hash, DisableContentSha256: true,
		SSE: minioSSE(m.encryption.ofUpload())}
	if part.checksum != "" {
		options.CustomHeader = http.Header{checksumName: {part.checksum}}
	}
	put, err := m.client.PutObjectPart(ctx, m.bucket, key, id, number, body, part.size, options)
	return put.ETag, err
}

func (m *minioSDK) completeUpload(ctx context.Context, key, id string, parts []uploadedPart) error {
	completed := make([]minio.CompletePart, len(parts))
	for i, part := range parts {
		completed[i] = minio.CompletePart{PartNumber: i + 1, ETag: part.etag, ChecksumCRC32C: part.checksum}
	}
	_, err := m.client.CompleteMultipartUpload(ctx, m.bucket, key, id, completed,
		minio.PutObjectOptions{ServerSideEncryption: minioSSE(m.encryption.ofUpload())})
	return err
}

func (m *minioSDK) abortUpload(ctx context.Context, key, id string) error {
	return m.client.AbortMultipartUpload(ctx, m.bucket, key, id)
}

func (m *minioSDK) listUploads(ctx context.Context, prefix string, cursor uploadCursor) (uploadPage, error) {
	found, err := m.client.ListMultipartUploads(ctx, m.bucket, prefix, cursor.key, cursor.id, "", 0)
	if err != nil {
		return uploadPage{}, err
	}
	page := uploadPage{more: found.IsTruncated,
		cursor: uploadCursor{key: found.NextKeyMarker, id: found.NextUploadIDMarker}}
	for _, upload := range found.Uploads {
		page.uploads = append(page.uploads, pendingUpload{key: upload.Key, id: upload.UploadID, began: upload.Initiated})
	}
	return page, nil
}

func (m *minioSDK) createBucket(ctx context.Context, region string) error {
	return m.client.MakeBucket(ctx, m.bucket, minio.MakeBucketOptions{Region: region})
}

func (m *minioSDK) versioning(ctx context.Context) (string, error) {
	found, err := m.client.GetBucketVersioning(ctx, m.bucket)
	return found.Status, err
}

func (m *minioSDK) endpoint(ctx context.Context) (bucketEndpoint, error) {
	// Only a presigned URL reveals the regional host that the library chooses for Amazon S3.
	signed, err := m.client.Presign(ctx, http.MethodGet, m.bucket, "", time.Second, nil)
	if err != nil {
		return bucketEndpoint{}, err
	}
	signed.RawQuery = ""
	return bucketEndpoint{url: *signed, service: "s3", region: m.region}, nil
}

func (m *minioSDK) responseOf(err error) storeResponse {
	var response minio.ErrorResponse
	if !errors.As(err, &response) {
		return storeResponse{}
	}
	found := storeResponse{status: response.StatusCode, code: response.Code, message: response.Message,
		region: response.Region}
	if strings.HasPrefix(found.code, strconv.Itoa(found.status)) {
		found.code = "" // the library substitutes the HTTP status for a missing error code
	}
	if found.message == "" {
		found.message = http.StatusText(found.status)
	}
	return found
}
