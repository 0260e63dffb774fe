package objectstore

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"strconv"
)

const (
	// minioCodeHeader overrides the error code that MinIO's library derives from a response. MinIO's server sends it.
	minioCodeHeader = "X-Minio-Error-Code"
	// maxErrorBytes bounds the body of a 404 response. An S3 error has a few hundred bytes.
	maxErrorBytes = 64 << 10
)

// exactCodes keeps MinIO's library from inventing NoSuchKey or NoSuchBucket for a 404 response that has no such code.
type exactCodes struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (e exactCodes) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := e.next.RoundTrip(request)
	if err != nil || response.StatusCode != http.StatusNotFound || response.Header.Get(minioCodeHeader) != "" {
		return response, err
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxErrorBytes))
	if err = errors.Join(err, response.Body.Close()); err != nil {
		return nil, err
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	var parsed struct {
		XMLName xml.Name `xml:"Error"`
		Code    string
	}
	if xml.Unmarshal(body, &parsed) != nil || parsed.Code == "" {
		response.Header.Set(minioCodeHeader, strconv.Itoa(http.StatusNotFound)) // minioSDK.answer reads this as no code
	}
	return response, nil
}
