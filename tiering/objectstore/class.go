package objectstore

import (
	"math"
	"net/url"
	"time"
)

// ClassParameter is the parameter of a store's URL that names the storage class of segment objects.
const ClassParameter = "storage_class"

// Forever is the PutOptions.Lifetime of an object that nothing is expected to delete.
const Forever time.Duration = math.MaxInt64

// SplitClass returns a store's URL without the storage class parameter, and the class. Readers do not need the
// parameter.
func SplitClass(text string) (rest, class string) {
	location, err := url.Parse(text)
	if err != nil || !location.Query().Has(ClassParameter) {
		return text, ""
	}
	parameters := location.Query()
	class = parameters.Get(ClassParameter)
	parameters.Del(ClassParameter)
	location.RawQuery = parameters.Encode()
	return location.String(), class
}
