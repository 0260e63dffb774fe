package objectstore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/url"
	"strings"
	"time"
)

// classParameter is the parameter of a store's URL that names the storage class of segment objects.
const classParameter = "storage_class"

// Forever is the PutOptions.Lifetime of an object that nothing is expected to delete.
const Forever time.Duration = math.MaxInt64

// errRestoreObject is the cause of an *Error of the kind ErrArchived.
var errRestoreObject = errors.New("the object is in an archive storage class: restore it (aws s3api restore-object), " +
	"copy it to a class with instant access, and remove the lifecycle rule that archived it")

// minimumTime returns the time for which an object in a class is billed at least. instant is false unless the class is
// one of Amazon's or Google's whose objects can be read at once.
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

// parseClass accepts classes that it does not know, because self-hosted stores define their own. The probe tests them.
func parseClass(parameters url.Values) (string, error) {
	class := parameters.Get(classParameter)
	switch {
	case class == "GLACIER", class == "DEEP_ARCHIVE", class == "ARCHIVE":
		return "", fmt.Errorf("%s=%s in the object store's URL is an archive class, whose objects a consumer cannot wait "+
			"for: use INTELLIGENT_TIERING, STANDARD_IA or GLACIER_IR", classParameter, class)
	case parameters.Has(classParameter) && class == "",
		strings.Trim(class, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-") != "":
		return "", fmt.Errorf("invalid %s=%q in the object store's URL: use the upper-case name of a class, such as "+
			"INTELLIGENT_TIERING", classParameter, class)
	}
	return class, nil
}

// SplitClass returns a store's URL without its storage class, and the class. Readers do not need it, and those of older
// releases reject the parameter.
func SplitClass(text string) (rest, class string) {
	location, err := url.Parse(text)
	if err != nil || !location.Query().Has(classParameter) {
		return text, ""
	}
	parameters := location.Query()
	class = parameters.Get(classParameter)
	parameters.Del(classParameter)
	location.RawQuery = parameters.Encode()
	return location.String(), class
}

// classOf returns the storage class of a new object, or "" for the store's default.
func (s *S3) classOf(options PutOptions) string {
	if minimum, _ := minimumTime(s.config.StorageClass); !options.Segment || options.Lifetime < minimum {
		return ""
	}
	return s.config.StorageClass
}

// probeClass writes one object with the storage class, and reads it back.
func (s *Store) probeClass(ctx context.Context, key string, content []byte) error {
	if s.s3 == nil || s.s3.config.StorageClass == "" {
		return nil
	}
	err := s.Bucket.Put(ctx, key, readerAt(content), int64(len(content)), PutOptions{Segment: true, Lifetime: Forever})
	if err == nil {
		_, err = s.Bucket.Get(ctx, key, 0, make([]byte, len(content)))
		err = errors.Join(err, s.Bucket.Delete(ctx, key))
	}
	if err != nil {
		return fmt.Errorf("test %s=%s (use a class that the store supports, or remove the parameter): %w", classParameter,
			s.s3.config.StorageClass, err)
	}
	return nil
}
