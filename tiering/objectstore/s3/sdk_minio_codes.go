package s3

import (
	"net/http"
	"strconv"
)

// minioCodeHeader overrides the error code that MinIO's library derives from a response. MinIO's server sends it.
const minioCodeHeader = "X-Minio-Error-Code"

// exactCodes keeps MinIO's library from inventing NoSuchKey or NoSuchBucket for a 404 response that has no such code.
type exactCodes struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (e exactCodes) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := e.next.RoundTrip(request)
	if err != nil || response.StatusCode != http.StatusNotFound || response.Header.Get(minioCodeHeader) != "" {
		return response, err
	}
	reply, err := peekError(response)
	if err != nil {
		return nil, err
	}
	if reply.code == "" {
		response.Header.Set(minioCodeHeader, strconv.Itoa(http.StatusNotFound)) // minioSDK.responseOf reads this as no code
	}
	return response, nil
}
