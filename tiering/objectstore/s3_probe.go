package objectstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/retry"
)

// statusNoBucket is the status of a probe that found no bucket and may not make one.
const statusNoBucket = "404 " + codeNoSuchBucket

// defaultRegion is what a store of one's own is told when nobody names a region; it is also the only one for which a
// bucket is made without naming it.
const defaultRegion = "us-east-1"

// ensureBucket asks for the bucket in a way whose refusal has a body that tells why, and makes it if it is missing and
// the store is not Amazon's: there, names are shared with the world and a bucket needs settings of its own.
func (s *S3) ensureBucket(ctx context.Context, folder string, patience time.Duration, logger *slog.Logger) error {
	err := s.firstAnswer(ctx, below(folder), patience)
	var failure *Error
	if err == nil || !errors.As(err, &failure) || failure.Status != statusNoBucket || s.config.Endpoint == "" {
		return err
	}
	err = s.retrier.do(ctx, attemptOf{operation: OpCreateBucket}, func(ctx context.Context) error {
		err := s.sdk.createBucket(ctx, s.config.Region)
		if err != nil && s.answer(err).code != "BucketAlreadyOwnedByYou" { // else another node was faster
			return s.failure(ctx, OpCreateBucket, "", err)
		}
		return nil
	})
	if err == nil {
		logger.Info("created bucket", "bucket", s.config.Bucket, "endpoint", s.config.Endpoint)
	}
	return err
}

// firstAnswer asks for a listing until there is an answer, or patience is over. Unlike the requests that follow it does
// not leave the store more and more time: a store that is being started has nothing else to do.
func (s *S3) firstAnswer(ctx context.Context, prefix string, patience time.Duration) error {
	what := attemptOf{operation: OpList, key: prefix}
	for began := time.Now(); ; {
		err := s.retrier.try(ctx, what, func(ctx context.Context) error {
			if _, err := s.sdk.listObjects(ctx, prefix, "", ""); err != nil {
				return s.failure(ctx, OpList, prefix, err)
			}
			return nil
		})
		if !errors.Is(err, ErrUnavailable) || time.Since(began) >= patience || retry.Sleep(ctx, askInterval) != nil {
			return err
		}
	}
}

// needsOperator reports whether a probe has failed because of this machine's clock or credentials. A running node
// retries such errors, but they are not an outage of the store.
func needsOperator(err error) bool {
	return StatusOf(err) == statusCredentials || codeOf(err) == codeSkewed || isExpired(codeOf(err))
}

// codeOf returns the S3 error code in the status of an *Error.
func codeOf(err error) string {
	_, code, _ := strings.Cut(StatusOf(err), " ")
	return code
}

// skewNoted is a difference between clocks that should be put right: at a quarter of an hour Amazon's store, and those
// that follow it, refuse signatures.
const skewNoted = 5 * time.Minute

// skewError says that a store refuses requests because of the time they were signed at.
type skewError struct {
	err  error
	skew time.Duration // of the store's clock against this machine's
}

// Error implements error.
func (e *skewError) Error() string {
	return fmt.Sprintf("%v (%s)", e.err, describeSkew(e.skew))
}

// Unwrap implements errors.Unwrap.
func (e *skewError) Unwrap() error { return e.err }

func describeSkew(skew time.Duration) string {
	skew = skew.Round(time.Second) // as answers tell the time
	if skew < 0 {
		return fmt.Sprintf("this machine's clock is %s ahead of the store's", -skew)
	}
	return fmt.Sprintf("this machine's clock is %s behind the store's", skew)
}

// noteSkew warns of a clock that goes wrong before its requests are refused, or explains that they are.
func (s *Store) noteSkew(err error) error {
	skew := s.traffic.skew()
	switch {
	case codeOf(err) == codeSkewed && skew.Abs() > skewNoted:
		return &skewError{err, skew}
	case skew.Abs() > skewNoted:
		s.logger.Warn("clock skew with the object store: requests are rejected once it reaches 15 minutes; synchronize the "+
			"clocks (NTP)",
			"bucket", s.place, "difference", describeSkew(skew))
	}
	return err
}

// advice is what an operator can do about an error.
func (s *Store) advice(err error) string {
	var region *regionError
	var failure *Error
	var missingHost *net.DNSError
	styled := s.s3 != nil && !s.s3.config.PathStyle && s.s3.config.Endpoint != ""
	switch {
	case errors.As(err, &region):
		return fmt.Sprintf("; set region=%s in the store's URL (firn.object.store)", region.expected)
	case codeOf(err) == codeSkewed:
		return "; synchronize the clocks (NTP): they must differ by less than 15 minutes"
	case styled && errors.As(err, &missingHost) && missingHost.IsNotFound:
		return "; set path_style=true in the store's URL (firn.object.store), or give the bucket's host a DNS entry"
	case errors.Is(err, ErrDenied) && strings.Contains(strings.ToLower(StatusOf(err)), "kms"):
		return "; check sse_kms_key in the store's URL (firn.object.store), and that the key is enabled"
	case errors.Is(err, ErrDenied):
		text := "; check the credentials (" + s.credentialSources() + ") and that they are allowed to " + s.rights
		if styled {
			text += "; a self-hosted store may also need path_style=true"
		}
		if s.s3 != nil && s.s3.config.Scheme == schemeS3 && s.s3.config.Endpoint != "" && errors.As(err, &failure) &&
			strings.Contains(failure.Status, "SignatureDoesNotMatch") {
			text += "; Google Cloud Storage, and other stores that change headers before they verify the signature, need " +
				"minio:// instead of s3://"
		}
		return text
	case isExpired(codeOf(err)):
		return "; renew the credentials and their session token (AWS_SESSION_TOKEN, " + s.credentialSources() + ")"
	case StatusOf(err) == statusCredentials:
		return "; set " + s.credentialSources()
	case StatusOf(err) == statusNoBucket:
		return "; create the bucket or correct its name or region in the store's URL (firn.object.store)"
	}
	return ""
}

// credentialSources is where credentials are looked for.
func (s *Store) credentialSources() string {
	if s.s3 != nil && s.s3.config.Scheme == schemeMinio {
		return "MINIO_ROOT_USER and MINIO_ROOT_PASSWORD, MINIO_ACCESS_KEY and MINIO_SECRET_KEY, the AWS variables, the " +
			"files .mc/config.json (MINIO_ALIAS) and .aws/credentials, or give the machine a role"
	}
	return "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY or AWS_PROFILE, or give the machine a role"
}

func readerAt(data []byte) io.ReaderAt { return bytes.NewReader(data) }
