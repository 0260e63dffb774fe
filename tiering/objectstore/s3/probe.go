package s3

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/remote"
)

// statusNoBucket is the Status of an *objectstore.Error when the bucket does not exist.
const statusNoBucket = "404 " + codeNoSuchBucket

// defaultRegion is used for a self-hosted store if no region is set. It is also the only region that a request to
// create a bucket must not name.
const defaultRegion = "us-east-1"

// Probe implements Backend. It tests the store's operations, and turns off checksums and conditional writes if the
// store does not support them.
func (s *S3) Probe(ctx context.Context, p objectstore.Probe) error {
	if err := s.ensureBucket(ctx, p); err != nil {
		return err
	}
	if err := s.withoutChecksumsIfNeeded(ctx, func() error { return p.Put(ctx) }); err != nil {
		return err
	}
	if err := s.probeDefaultClass(ctx, p); err != nil {
		return err
	}
	if err := s.probeEncryption(ctx, objectstore.Below(p.Prefix)+p.Key()); err != nil {
		return err
	}
	if err := s.probeParts(ctx, objectstore.Below(p.Prefix)+p.PartsKey(), objectstore.ProbeContent); err != nil {
		return err
	}
	if err := p.Read(ctx); err != nil {
		return err
	}
	if err := p.Class(ctx, s.config.StorageClass); err != nil {
		return err
	}
	overwrites, err := p.Overwrites(ctx)
	if err != nil {
		return err
	}
	if overwrites {
		s.conditional.Store(false)
	}
	if err := p.Delete(ctx); err != nil {
		return err
	}
	s.warnOfLimits(ctx, p)
	return nil
}

// probeParts tests a multipart upload. A rejection is logged instead of returned, because the store can still hold
// small objects.
func (s *S3) probeParts(ctx context.Context, key string, content string) error {
	err := s.withoutChecksumsIfNeeded(ctx, func() error {
		return s.putMultipart(ctx, key, strings.NewReader(content), int64(len(content)), objectstore.PutOptions{})
	})
	if !isRejection(ctx, err) {
		return err
	}
	s.logger.Error("object store rejects multipart uploads: SEGMENTS LARGER THAN 64 MIB CANNOT BE UPLOADED; set a "+
		"smaller segment.bytes on tiered topics, or use another store", "bucket", s.place, "err", err)
	return nil
}

// isRejection reports whether err is a permanent failure without a specific Kind, as when the store does not support a
// request. It returns false once ctx is done.
func isRejection(ctx context.Context, err error) bool {
	var failure *objectstore.Error
	return errors.As(err, &failure) && failure.Kind == nil && ctx.Err() == nil
}

// withoutChecksumsIfNeeded calls put and, if the store rejects the write, repeats it without checksums. If that
// succeeds, checksums stay disabled.
func (s *S3) withoutChecksumsIfNeeded(ctx context.Context, put func() error) error {
	err := put()
	if !isRejection(ctx, err) || !s.checksums.Load() {
		return err
	}
	s.checksums.Store(false)
	if put() != nil {
		s.checksums.Store(true)
		return err // the first error is the relevant one
	}
	s.logger.Warn("object store rejects CRC32C checksums, so they are not sent; set checksum=off in the URL to make "+
		"this explicit",
		"bucket", s.place, "status", objectstore.StatusOf(err))
	return nil
}

// ensureBucket checks that the bucket exists. It uses a listing because, unlike HEAD, a listing returns an error body.
// It creates a missing bucket only at a custom endpoint: in Amazon S3, names are global and a bucket needs its own
// settings.
func (s *S3) ensureBucket(ctx context.Context, p objectstore.Probe) error {
	err := p.Await(ctx, func(ctx context.Context) error {
		if _, err := s.sdk.listObjects(ctx, objectstore.Below(p.Prefix), "", ""); err != nil {
			return s.failure(ctx, objectstore.OpList, objectstore.Below(p.Prefix), err)
		}
		return nil
	})
	var failure *objectstore.Error
	if err == nil || !errors.As(err, &failure) || failure.Status != statusNoBucket || s.config.Endpoint == "" {
		return err
	}
	err = s.retrier.Do(ctx, objectstore.Attempt{Operation: objectstore.OpCreateBucket}, func(ctx context.Context) error {
		err := s.sdk.createBucket(ctx, s.config.Region)
		// This code means that another node created it first.
		if err != nil && s.responseOf(err).code != "BucketAlreadyOwnedByYou" {
			return s.failure(ctx, objectstore.OpCreateBucket, "", err)
		}
		return nil
	})
	if err == nil {
		s.logger.Info("created bucket", "bucket", s.config.Bucket, "endpoint", s.config.Endpoint)
	}
	return err
}

// codeOf returns the part of an *objectstore.Error's Status after the first space. For an error response such as "404
// NoSuchKey", that is the S3 error code.
func codeOf(err error) string {
	_, code, _ := strings.Cut(objectstore.StatusOf(err), " ")
	return code
}

// Explain implements Backend.
func (s *S3) Explain(err error, rights string) error {
	if err = s.connection.NoteSkew(err, codeOf(err) == codeSkewed, s.place); err == nil {
		return nil
	}
	advice := s.advice(err, rights)
	if errors.Is(err, objectstore.ErrDenied) || isExpired(codeOf(err)) || codeOf(err) == codeBadRegion {
		advice = s.credentials.Suspicion() + advice
	}
	if s.setup.Foreign { // the URL does not come from the setting, and a new bucket would have nothing to read
		advice = strings.NewReplacer(" (firn.object.store)", "", "create the bucket or correct its", "correct the bucket's").
			Replace(advice)
	}
	return fmt.Errorf("%w%s", err, advice)
}

// advice returns text to append to err that tells the operator what to do, or "". rights describes the required
// permissions.
func (s *S3) advice(err error, rights string) string {
	var region *regionError
	var failure *objectstore.Error
	var missingHost *net.DNSError
	styled := !s.config.PathStyle && s.config.Endpoint != ""
	switch {
	case errors.As(err, &region):
		return fmt.Sprintf("; set region=%s in the store's URL (firn.object.store)", region.expected)
	case codeOf(err) == codeSkewed:
		return "; synchronize the clocks (NTP): they must differ by less than 15 minutes"
	case styled && errors.As(err, &missingHost) && missingHost.IsNotFound:
		return "; set path_style=true in the store's URL (firn.object.store), or give the bucket's host a DNS entry"
	case errors.Is(err, objectstore.ErrDenied) && strings.Contains(strings.ToLower(objectstore.StatusOf(err)), "kms"):
		return "; check sse_kms_key in the store's URL (firn.object.store), and that the key is enabled"
	case errors.Is(err, objectstore.ErrDenied):
		text := "; check the credentials (" + s.credentialSources() + ") and that they are allowed to " + rights
		if styled {
			text += "; a self-hosted store may also need path_style=true"
		}
		if s.config.Scheme == storeurl.S3 && s.config.Endpoint != "" && errors.As(err, &failure) &&
			strings.Contains(failure.Status, "SignatureDoesNotMatch") {
			text += "; Google Cloud Storage, and other stores that change headers before they verify the signature, need " +
				"minio:// instead of s3://"
		}
		return text
	case isExpired(codeOf(err)):
		return "; renew the credentials and their session token (AWS_SESSION_TOKEN, " + s.credentialSources() + ")"
	case objectstore.StatusOf(err) == remote.StatusCredentials:
		return "; set " + s.credentialSources()
	case objectstore.StatusOf(err) == statusNoBucket:
		return "; create the bucket or correct its name or region in the store's URL (firn.object.store)"
	}
	return ""
}

// credentialSources lists the places where credentials are looked up, for use in error messages.
func (s *S3) credentialSources() string {
	if s.config.Scheme == storeurl.Minio {
		return "MINIO_ROOT_USER and MINIO_ROOT_PASSWORD, MINIO_ACCESS_KEY and MINIO_SECRET_KEY, the AWS variables, the " +
			"files .mc/config.json (MINIO_ALIAS) and .aws/credentials, or give the machine a role"
	}
	return "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY or AWS_PROFILE, or give the machine a role"
}
