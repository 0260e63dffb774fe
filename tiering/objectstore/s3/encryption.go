package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"

	"github.com/firnlog/firn/tiering/objectstore"
)

// The values of the URL parameter sse.
const (
	sseS3  = "s3"  // SSE-S3: the store manages the keys
	sseKMS = "kms" // SSE-KMS: a key management service holds the key
	sseC   = "c"   // SSE-C: the client sends the key with each request
)

// The headers that request encryption, and their values. Responses confirm it with sseHeader or
// customerAlgorithmHeader.
const (
	sseHeader               = "X-Amz-Server-Side-Encryption"
	kmsKeyHeader            = sseHeader + "-Aws-Kms-Key-Id"
	bucketKeyHeader         = sseHeader + "-Bucket-Key-Enabled"
	customerAlgorithmHeader = sseHeader + "-Customer-Algorithm"
	customerKeyHeader       = sseHeader + "-Customer-Key"
	customerDigestHeader    = sseHeader + "-Customer-Key-Md5"

	algorithmAES = "AES256"
	algorithmKMS = "aws:kms"
)

// sseHeaders are the encryption headers of one request.
type sseHeaders map[string]string

// encryption is the server-side encryption to request for objects. The zero value uses the bucket's default.
type encryption struct {
	mode              string
	kmsKey, bucketKey string        // SSE-KMS header values; if empty, the store chooses
	keys              *customerKeys // set only for SSE-C
}

// parseEncryption parses the sse parameters of a URL. SSE-C keys are not part of the URL; loadKeys reads them.
func parseEncryption(parameters url.Values) (encryption, error) {
	e := encryption{
		mode: parameters.Get("sse"), kmsKey: parameters.Get("sse_kms_key"), bucketKey: parameters.Get("sse_bucket_key"),
	}
	_, err := switchOf(parameters, "sse_bucket_key", "true", "false", false)
	unfit := func(r rune) bool { return r <= ' ' || r > '~' }
	switch {
	case parameters.Has("sse") && e.mode != sseS3 && e.mode != sseKMS && e.mode != sseC:
		err = errors.New("sse in the object store's URL must be s3, kms or c") // the value is not shown: it may be a key
	case e.mode != sseKMS && e.kmsKey+e.bucketKey != "":
		err = errors.New("sse_kms_key and sse_bucket_key in the object store's URL require sse=kms")
	case parameters.Has("sse_kms_key") && (e.kmsKey == "" || strings.ContainsFunc(e.kmsKey, unfit)):
		err = errors.New("sse_kms_key in the object store's URL must be the id, the alias or the ARN of a key")
	}
	return e, err
}

// loadKeys reads the key file if the mode is SSE-C. It rejects an http:// endpoint, because the key is sent with each
// request.
func (e *encryption) loadKeys(endpoint string) (err error) {
	if e.mode != sseC {
		return nil
	}
	if strings.HasPrefix(strings.ToLower(endpoint), "http:") {
		return errors.New("sse=c sends the key with each request, so the object store's endpoint must be https://")
	}
	e.keys, err = loadCustomerKeys()
	return err
}

// ofNewObject returns the headers of a request that writes an object or starts a multipart upload.
func (e encryption) ofNewObject() sseHeaders {
	switch e.mode {
	case sseS3:
		return sseHeaders{sseHeader: algorithmAES}
	case sseKMS:
		headers := sseHeaders{sseHeader: algorithmKMS, kmsKeyHeader: e.kmsKey, bucketKeyHeader: e.bucketKey}
		maps.DeleteFunc(headers, func(_, value string) bool { return value == "" })
		return headers
	}
	return e.ofUpload()
}

// ofUpload returns the encryption headers for the requests that follow the start of a multipart upload. Only SSE-C
// needs any; stores reject SSE-S3 and SSE-KMS headers on these requests.
func (e encryption) ofUpload() sseHeaders {
	if e.keys != nil {
		return e.keys.current()
	}
	return nil
}

// modeOf returns the encryption mode indicated by the values of a response's sseHeader and customerAlgorithmHeader, or
// "" if there is none.
func modeOf(algorithm, customerAlgorithm string) string {
	switch {
	case customerAlgorithm != "":
		return sseC
	case strings.HasPrefix(algorithm, algorithmKMS):
		return sseKMS
	case algorithm == algorithmAES:
		return sseS3
	}
	return ""
}

// withKey calls request with the encryption headers for a read, which are nil except with SSE-C. The store does not
// reveal which key encrypts an object, so withKey tries each key in turn, starting with the last one that worked.
func (s *S3) withKey(request func(sseHeaders) error) error {
	keys := s.config.encryption.keys
	if keys == nil {
		return request(nil)
	}
	var rejection error
	first := int(keys.fitted.Load())
	for i := range keys.choices {
		choice := (first + i) % len(keys.choices)
		err := request(keys.choices[choice])
		if err == nil {
			keys.fitted.Store(int32(choice))
			return nil
		}
		if !mayBeWrongKey(s.sdk.responseOf(err)) {
			return err
		}
		if choice == 0 {
			rejection = err
		}
	}
	return rejection
}

// mayBeWrongKey reports whether an error response may have been caused by the wrong SSE-C key. It relies mainly on the
// HTTP status, because stores use different error codes and a response to HEAD has none.
func mayBeWrongKey(reply storeResponse) bool {
	return (reply.status == http.StatusBadRequest || reply.status == http.StatusForbidden) &&
		!isExpired(reply.code) && kindOfCode(reply.code) != objectstore.ErrUnavailable
}

// explainEncryption adds advice to the error of a read that may have been rejected for a missing or wrong SSE-C key.
func (s *S3) explainEncryption(result *objectstore.Error, reply storeResponse) {
	if result.Operation != objectstore.OpGet && result.Operation != objectstore.OpStat || !mayBeWrongKey(reply) ||
		result.Err == nil {
		return
	}
	switch {
	case s.config.encryption.keys != nil:
		result.Err = fmt.Errorf("%w (check that the file named by %s contains the key that the object was written with)",
			result.Err,
			keyFileVariable)
	case reply.status == http.StatusBadRequest && (reply.code == "" || strings.Contains(reply.message, "Encryption")):
		result.Err = fmt.Errorf("%w (an object that was written with sse=c requires sse=c in the store's URL)", result.Err)
	}
}

// probeEncryption fails unless the store confirms the requested encryption. Some stores ignore the headers, and would
// store the data unencrypted.
func (s *S3) probeEncryption(ctx context.Context, key string) error {
	asked := s.config.encryption.mode
	if asked == "" {
		return nil
	}
	head, err := s.ownHead(ctx, key)
	if err != nil || head.encrypted == asked {
		return err
	}
	return fmt.Errorf("%s was written with sse=%s, but its encryption is %s; configure the store for it, or remove sse "+
		"from the URL: %w", key, asked, cmp.Or(head.encrypted, "none"), objectstore.ErrMisbehaves)
}
