package s3

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

// errRestoreObject is the cause of an *Error of the kind ErrArchived.
var errRestoreObject = errors.New("the object is in an archive storage class: restore it (aws s3api restore-object), " +
	"copy it to a class with instant access, and remove the lifecycle rule that archived it")

// minimumTime returns the minimum billed storage duration of a storage class. instant is true if the class is a known
// Amazon or Google class whose objects are immediately readable.
func minimumTime(class string) (minimum time.Duration, instant bool) {
	const day = 24 * time.Hour
	switch class {
	case "STANDARD", "REDUCED_REDUNDANCY", "INTELLIGENT_TIERING":
		return 0, true
	case "STANDARD_IA", "ONEZONE_IA", "NEARLINE":
		return 30 * day, true
	case "GLACIER_IR", "COLDLINE":
		return 90 * day, true
	}
	return 0, false
}

// mayArchive reports whether a lifecycle transition to a class may make objects unreadable.
func mayArchive(class string) bool {
	_, instant := minimumTime(class)
	return class != "" && !instant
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

// classOf returns the storage class of a new object, or "" for the store's default.
func (s *S3) classOf(options objectstore.PutOptions) string {
	if minimum, _ := minimumTime(s.config.StorageClass); !options.Segment || options.Lifetime < minimum {
		return ""
	}
	return s.config.StorageClass
}
