package s3

import (
	"context"
	"errors"
	"net/http"
	"regexp"
	"strings"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/remote"
)

// S3 error codes for a missing object, bucket, upload or version, a wrong region, and clock skew.
const (
	codeNoSuchKey     = "NoSuchKey"
	codeNoSuchBucket  = "NoSuchBucket"
	codeNoSuchUpload  = "NoSuchUpload"
	codeNoSuchVersion = "NoSuchVersion"
	codeBadRegion     = "AuthorizationHeaderMalformed"
	codeRedirect      = "PermanentRedirect"
	codeSkewed        = "RequestTimeTooSkewed"
)

// kindOfCode returns the error kind for an S3 error code, or nil if the code alone does not determine it.
func kindOfCode(code string) error {
	switch code {
	case "AccessDenied", "InvalidAccessKeyId", "SignatureDoesNotMatch", "AccountProblem", "AllAccessDisabled",
		"XAdminUserNotFound": // versitygw returns this, with status 404, for an unknown access key
		return objectstore.ErrDenied
	case "ExpiredToken", "ExpiredTokenException", "TokenRefreshRequired", "RequestExpired", codeSkewed,
		"SlowDown", "SlowDownRead", "SlowDownWrite", "InternalError", "ServiceUnavailable", "RequestTimeout", "Throttling",
		"ThrottlingException", "RequestLimitExceeded", "BandwidthLimitExceeded", "OperationAborted", "IncompleteBody",
		"ConditionalRequestConflict", "XMinioServerNotInitialized",
		// The checksum was computed from the body, so the bytes have changed in transit.
		"BadDigest", "InvalidDigest", "XAmzContentChecksumMismatch", "XAmzContentSHA256Mismatch":
		return objectstore.ErrUnavailable
	case "KMS.NotFoundException", "KMS.DisabledException",
		// MinIO returns this with status 404, although the missing thing is the KMS key and not the object.
		"kms:KeyNotFound":
		return objectstore.ErrDenied
	case "KMS.ThrottlingException":
		return objectstore.ErrUnavailable
	case "InvalidObjectState":
		return objectstore.ErrArchived
	case codeNoSuchUpload:
		return errUploadGone
	}
	return nil
}

// errUploadGone means that the store no longer knows a multipart upload. It was aborted, for example by a lifecycle
// rule, or was completed by a request whose response was lost.
var errUploadGone = errors.New("the multipart upload no longer exists")

// errPlainNotFound explains a 404 response without an S3 error code.
var errPlainNotFound = errors.New("the response has no S3 error code: check the endpoint and any proxy in front of " +
	"the store")

// isExpired reports whether an S3 error code may mean that the credentials have expired, so that fresh ones may help.
func isExpired(code string) bool {
	switch code {
	case "ExpiredToken", "ExpiredTokenException", "TokenRefreshRequired", "RequestExpired", "InvalidAccessKeyId",
		"InvalidToken":
		return true
	}
	return false
}

// failure converts an error of the SDK or of a transfer to an *Error. It also drops credentials that the store rejects
// as expired, so that the next attempt fetches new ones.
func (s *S3) failure(ctx context.Context, operation objectstore.Operation, key string, err error) error {
	var already *objectstore.Error
	if errors.As(err, &already) {
		return err
	}
	result := &objectstore.Error{Operation: operation, Bucket: s.name(), Key: key, Err: err}
	reply := s.responseOf(err)
	if message := strings.TrimSpace(s.config.encryption.keys.hide(reply.message)); message != "" {
		result.Err = errors.New(message) // use only the store's message: the SDK's error text is repetitive
	}
	switch {
	case remote.Classify(ctx, result, err):
	case reply.given():
		result.Kind, result.Status = kindOf(operation, reply.status, reply.code), remote.StatusText(reply.status, reply.code)
		if result.Kind == objectstore.ErrNotFound {
			result.Err = nil
		}
		if result.Kind == objectstore.ErrArchived {
			result.Err = errRestoreObject
		}
		if reply.isPlainNotFound() {
			result.Err = errPlainNotFound
		}
		s.explainEncryption(result, reply)
		s.explainRegion(result, reply)
	default:
		result.Status, result.Kind = remote.KindWithoutResponse(err)
	}
	// A response to HEAD has no error code, so treat a 400 as a possibly expired token.
	silent := operation == objectstore.OpStat && reply.status == http.StatusBadRequest && reply.code == ""
	if (silent || isExpired(reply.code)) && s.credentials.Forget() {
		result.Kind = objectstore.ErrUnavailable
	}
	result.NeedsOperator = result.Status == remote.StatusCredentials || codeOf(result) == codeSkewed ||
		isExpired(codeOf(result))
	return result
}

func kindOf(operation objectstore.Operation, status int, code string) error {
	if kind := kindOfCode(code); kind != nil {
		return kind
	}
	switch {
	case code == codeNoSuchKey && (operation == objectstore.OpGet || operation == objectstore.OpStat):
		return objectstore.ErrNotFound
	case status == http.StatusNotFound && code == "" && operation != objectstore.OpCreateBucket &&
		operation != objectstore.OpList:
		// A 404 without an S3 error code may come from a proxy that has temporarily lost its route, so it is retried.
		// Listings are exempt, so that a wrong endpoint fails the probe.
		return objectstore.ErrUnavailable
	case status == http.StatusForbidden, status == http.StatusUnauthorized:
		return objectstore.ErrDenied
	case status == http.StatusTooManyRequests, status == http.StatusRequestTimeout, status == http.StatusConflict:
		return objectstore.ErrUnavailable
	case status >= http.StatusInternalServerError && status != http.StatusNotImplemented:
		return objectstore.ErrUnavailable
	}
	return nil
}

// isAlreadyGone reports whether err has an S3 error code that means that the object, version or upload to delete does
// not exist. A plain 404 does not count.
func (s *S3) isAlreadyGone(err error) bool {
	code := s.responseOf(err).code
	return code == codeNoSuchKey || code == codeNoSuchVersion || code == codeNoSuchUpload
}

var expectedRegion = regexp.MustCompile(`expecting ['"]([a-z0-9-]+)['"]`)

// explainRegion makes result a permanent regionError if the store rejected the request and named a region other than
// the configured one.
func (s *S3) explainRegion(result *objectstore.Error, reply storeResponse) {
	region := reply.region
	if match := expectedRegion.FindStringSubmatch(reply.message); region == "" && match != nil {
		region = match[1]
	}
	redirected := reply.status/100 == 3 || reply.code == codeRedirect
	rejected := redirected || reply.code == codeBadRegion || reply.status == http.StatusBadRequest
	if region != "" && region != s.config.Region && rejected {
		result.Kind = nil
		result.Err = &regionError{given: s.config.Region, expected: region}
	}
}

// regionError indicates that the bucket is not in the configured region.
type regionError struct{ given, expected string }

// Error implements error.
func (e *regionError) Error() string {
	return "the bucket is in region " + e.expected + ", not in " + e.given
}
