package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/firnlog/firn/tiering/objectstore"
)

// errRestoreObject is the cause of an *Error of the kind ErrArchived.
var errRestoreObject = errors.New("the object is in an archive storage class: restore it (aws s3api restore-object), " +
	"copy it to a class with instant access, and remove the lifecycle rule that archived it")

// mayArchive reports whether a lifecycle transition to a class may make objects unreadable.
func mayArchive(class string) bool {
	switch class {
	case "", "STANDARD", "REDUCED_REDUNDANCY", "INTELLIGENT_TIERING", "STANDARD_IA", "ONEZONE_IA", "GLACIER_IR",
		"NEARLINE", "COLDLINE":
		return false
	}
	return true
}

// classOf returns the value of ObjectInfo.Class. Listings name the standard class, but responses to HEAD do not.
func classOf(reported string) string {
	if strings.EqualFold(reported, "STANDARD") {
		return ""
	}
	return reported
}

// parseClass returns the storage class named in a URL's parameters. It rejects archive classes but accepts unknown
// ones, because self-hosted stores define their own. The probe checks that the class works.
func parseClass(parameters url.Values) (string, error) {
	class := parameters.Get(objectstore.ClassParameter)
	switch {
	case class == "GLACIER", class == "DEEP_ARCHIVE", class == "ARCHIVE":
		return "", fmt.Errorf("%s=%s in the object store's URL is an archive class, whose objects a consumer cannot wait "+
			"for: use INTELLIGENT_TIERING, STANDARD_IA or GLACIER_IR", objectstore.ClassParameter, class)
	case parameters.Has(objectstore.ClassParameter) && class == "",
		strings.Trim(class, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-") != "":
		return "", fmt.Errorf("invalid %s=%q in the object store's URL: use the upper-case name of a class, such as "+
			"INTELLIGENT_TIERING", objectstore.ClassParameter, class)
	}
	return class, nil
}

// probeDefaultClass reads the bucket's default storage class, which only Google Cloud Storage has.
func (s *S3) probeDefaultClass(ctx context.Context, p objectstore.Probe) error {
	if s.traffic.product() != googleStorage {
		return nil
	}
	var class string
	// Ignore a failure: the lifecycle rules need the same permission, and cause a warning if they cannot be read.
	_ = s.retrier.Do(ctx, objectstore.Attempt{Operation: objectstore.OpList}, func(ctx context.Context) error {
		if err := s.request(ctx, http.MethodGet, "", url.Values{"storageClass": {""}}, &class); err != nil {
			return s.failure(ctx, objectstore.OpList, "", err)
		}
		return nil
	})
	return s.classes.ProbeDefault(ctx, p, strings.TrimSpace(class), s.warn)
}
