package s3

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/smithy-go/encoding/httpbinding"

	"github.com/firnlog/firn/tiering/objectstore/remote"
)

const (
	// maxDocumentBytes limits the size of an XML response. A page of 1,000 versions with the longest keys takes about 4
	// MB.
	maxDocumentBytes = 16 << 20
	// maxErrorBytes bounds the body of an error response. An S3 error has a few hundred bytes.
	maxErrorBytes = 64 << 10
	// emptySHA256 is the hash of a request without a body.
	emptySHA256  = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
	regionHeader = "X-Amz-Bucket-Region"
)

// bucketEndpoint is the URL of a bucket, with the service and region names for signing requests to it.
type bucketEndpoint struct {
	url             url.URL
	service, region string
}

// request sends a signed request without a body, bypassing the SDK, and decodes the XML response into result, which may
// be nil. It is used for bucket settings and object versions, for which the SDKs lack calls or cannot parse Google
// Cloud Storage's formats.
func (s *S3) request(ctx context.Context, method, key string, query url.Values, result any) error {
	request, err := s.signedRequest(ctx, method, key, query)
	if err != nil {
		return err
	}
	response, err := s.config.Transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode/100 != 2 {
		reply, err := peekError(response)
		if err != nil {
			return err
		}
		return &responseError{reply}
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxDocumentBytes))
	if err != nil || result == nil {
		return err
	}
	return xml.Unmarshal(body, result)
}

func (s *S3) signedRequest(ctx context.Context, method, key string, query url.Values) (*http.Request, error) {
	keys, err := s.credentials.Get(ctx)
	if err != nil {
		return nil, err
	}
	to, err := s.sdk.endpoint(ctx)
	if err != nil {
		return nil, err
	}
	if key != "" || to.url.Path == "" {
		to.url.Path = strings.TrimSuffix(to.url.Path, "/") + "/" + key
	}
	to.url.RawPath, to.url.RawQuery = httpbinding.EscapePath(to.url.Path, false), query.Encode()
	request, err := http.NewRequestWithContext(ctx, method, to.url.String(), nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("X-Amz-Content-Sha256", emptySHA256)
	signer := v4.NewSigner(func(options *v4.SignerOptions) { options.DisableURIPathEscaping = true })
	return request, signer.SignHTTP(ctx,
		aws.Credentials{AccessKeyID: keys.ID, SecretAccessKey: keys.Secret, SessionToken: keys.Token},
		request, emptySHA256, to.service, to.region, time.Now())
}

// responseError is an error response to a request that S3.request sent.
type responseError struct{ storeResponse }

// Error implements error.
func (e *responseError) Error() string { return remote.StatusText(e.status, e.code) }

// responseOf extracts the store's response from an error returned by S3.request or by the SDK.
func (s *S3) responseOf(err error) storeResponse {
	if response, ok := errors.AsType[*responseError](err); ok {
		return response.storeResponse
	}
	return s.sdk.responseOf(err)
}

// peekError parses an error response, and leaves its body readable.
func peekError(response *http.Response) (storeResponse, error) {
	body, err := io.ReadAll(io.LimitReader(response.Body, maxErrorBytes))
	if err = errors.Join(err, response.Body.Close()); err != nil {
		return storeResponse{}, err
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	var parsed struct {
		XMLName               xml.Name `xml:"Error"`
		Code, Message, Region string
	}
	reply := storeResponse{status: response.StatusCode, region: response.Header.Get(regionHeader)}
	if xml.Unmarshal(body, &parsed) == nil {
		reply.code, reply.message = parsed.Code, parsed.Message
	}
	if reply.code == codeBadRegion && reply.region == "" {
		reply.region = parsed.Region
	}
	return reply, nil
}

// regionInHeader is an http.RoundTripper that copies the expected region from the body of a 400 response to
// regionHeader, where awsSDK.responseOf looks for it. Some stores, such as Garage, name the region only in the body.
type regionInHeader struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (r regionInHeader) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := r.next.RoundTrip(request)
	if err != nil || response.StatusCode != http.StatusBadRequest {
		return response, err
	}
	reply, err := peekError(response)
	if err != nil {
		return nil, err
	}
	response.Header.Set(regionHeader, reply.region)
	return response, nil
}
