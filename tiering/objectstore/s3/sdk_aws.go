package s3

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/auth"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/remote"
)

// awsSDK implements sdk with Amazon's library, for s3:// URLs.
type awsSDK struct {
	client     *s3.Client
	bucket     string
	encryption encryption
}

var _ sdk = (*awsSDK)(nil)

// contentType is the Content-Type of all objects.
const contentType = "application/octet-stream"

// newAWS returns an awsSDK for the bucket in cfg. It does no I/O.
func newAWS(cfg Config, credentials *remote.CredentialCache) *awsSDK {
	client := s3.New(s3.Options{
		Region:       cfg.Region,
		UsePathStyle: cfg.PathStyle,
		Credentials: aws.CredentialsProviderFunc(func(ctx context.Context) (aws.Credentials, error) {
			found, err := credentials.Get(ctx)
			return aws.Credentials{AccessKeyID: found.ID, SecretAccessKey: found.Secret, SessionToken: found.Token}, err
		}),
		HTTPClient: &http.Client{Transport: regionInHeader{cfg.Transport}, CheckRedirect: noRedirect},
		Retryer:    aws.NopRetryer{},
		// Turn off the SDK's automatic checksums. It would send them as trailers, which stores reject over plain HTTP, and
		// some also over HTTPS. firn sends its own checksums, and readers verify the checksums inside the objects.
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenRequired,
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenRequired,
	}, func(options *s3.Options) {
		options.APIOptions = append(options.APIOptions, inSteps(cfg.Heavy))
		if cfg.Endpoint != "" {
			options.BaseEndpoint = aws.String(cfg.Endpoint)
		}
		if cfg.FIPS {
			options.EndpointOptions.UseFIPSEndpoint = aws.FIPSEndpointStateEnabled
		}
		if cfg.DualStack {
			options.EndpointOptions.UseDualStackEndpoint = aws.DualStackEndpointStateEnabled
		}
	})
	return &awsSDK{client: client, bucket: cfg.Bucket, encryption: cfg.encryption}
}

// noRedirect stops an http.Client from following redirects. A redirect means that the region is wrong, so it must
// surface as an error.
func noRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// credentialClient returns the client for credential requests. It needs its own timeout: the library continues a
// request after its caller has given up, and makes all later callers wait for it.
func credentialClient() *awshttp.BuildableClient {
	return awshttp.NewBuildableClient().WithTimeout(remote.CredentialsRequestTimeout)
}

// surroundings holds the AWS settings from the environment and the profile.
type surroundings struct {
	region, endpoint string // empty if not configured
	fips, dualStack  bool   // use Amazon's FIPS or dual-stack endpoints
	roots            *x509.CertPool
	fetch            remote.FetchCredentials
}

// loadAWS reads the environment, profiles and roles as Amazon's tools do. client sends the credential requests.
func loadAWS(ctx context.Context, region string, client *awshttp.BuildableClient) (surroundings, error) {
	options := []func(*config.LoadOptions) error{
		config.WithHTTPClient(client),
		config.WithEndpointCredentialOptions(func(options *endpointcreds.Options) { options.HTTPClient = client }),
	}
	if region != "" {
		options = append(options, config.WithRegion(region))
	}
	loaded, err := config.LoadDefaultConfig(ctx, options...)
	if err != nil {
		return surroundings{}, fmt.Errorf("read the AWS configuration: %w", err)
	}
	// Build an S3 client just to have the library resolve which endpoint settings apply to S3.
	service := s3.NewFromConfig(loaded).Options()
	found := surroundings{region: loaded.Region, endpoint: aws.ToString(service.BaseEndpoint),
		fips:      service.EndpointOptions.UseFIPSEndpoint == aws.FIPSEndpointStateEnabled,
		dualStack: service.EndpointOptions.UseDualStackEndpoint == aws.DualStackEndpointStateEnabled,
		fetch:     awsCredentials(loaded.Credentials, options)}
	if own, ok := loaded.HTTPClient.(*awshttp.BuildableClient); ok {
		found.roots = own.GetTransport().TLSClientConfig.RootCAs
	}
	return found, nil
}

// awsCredentials returns a function that fetches credentials from provider. The library reads a profile's keys only
// once, so a provider that uses them is recreated for each fetch, to pick up changes to the file.
func awsCredentials(
	provider aws.CredentialsProvider, options []func(*config.LoadOptions) error,
) remote.FetchCredentials {
	if !usesProfileKeys(provider) {
		return func(ctx context.Context) (objectstore.Credentials, error) { return retrieve(ctx, provider) }
	}
	return func(ctx context.Context) (objectstore.Credentials, error) {
		// Keep the previous provider if the reloaded profile has no keys, as when the file is a pipe or is being replaced.
		// The library would fall back to the machine's role.
		if loaded, err := config.LoadDefaultConfig(ctx, options...); err == nil && usesProfileKeys(loaded.Credentials) {
			provider = loaded.Credentials // no lock needed: the cache runs one fetch at a time
		}
		found, err := retrieve(ctx, provider)
		found.FromFile = true
		return found, err
	}
}

func usesProfileKeys(provider aws.CredentialsProvider) bool {
	chain, ok := provider.(aws.CredentialProviderSource)
	return ok && slices.Contains(chain.ProviderSources(), aws.CredentialSourceProfile)
}

// retrieve gets fresh credentials from provider, bypassing the SDK's own cache.
func retrieve(ctx context.Context, provider aws.CredentialsProvider) (objectstore.Credentials, error) {
	if cache, ok := provider.(*aws.CredentialsCache); ok {
		cache.Invalidate() // the SDK's cache may hold credentials that the store has rejected
	}
	found, err := provider.Retrieve(ctx)
	if err != nil {
		return objectstore.Credentials{}, err
	}
	fetched := objectstore.Credentials{ID: found.AccessKeyID, Secret: found.SecretAccessKey, Token: found.SessionToken}
	if found.CanExpire {
		fetched.Expires = found.Expires
	}
	return fetched, nil
}

// unsigned returns an option that leaves the payload out of the signature if a checksum already covers it.
func unsigned(body payload) func(*s3.Options) {
	if body.checksum == "" {
		return func(*s3.Options) {}
	}
	return s3.WithAPIOptions(v4.SwapComputePayloadSHA256ForUnsignedPayloadMiddleware)
}

// awsSSE adds headers to a request before it is signed.
func awsSSE(headers sseHeaders) func(*s3.Options) {
	return func(options *s3.Options) {
		for name, value := range headers {
			options.APIOptions = append(options.APIOptions, smithyhttp.SetHeaderValue(name, value))
		}
	}
}

// orNil returns a pointer to text, or nil if it is empty, which makes the SDK omit the field.
func orNil(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}

func (a *awsSDK) putObject(ctx context.Context, key string, body *remote.BodyReader, put payload) error {
	input := &s3.PutObjectInput{Bucket: &a.bucket, Key: &key, Body: body, ContentLength: &put.size,
		ContentType: aws.String(contentType), ChecksumCRC32C: orNil(put.checksum),
		StorageClass: types.StorageClass(put.class)}
	if put.ifAbsent {
		input.IfNoneMatch = aws.String("*")
	}
	_, err := a.client.PutObject(ctx, input, unsigned(put), awsSSE(a.encryption.ofNewObject()))
	return err
}

func (a *awsSDK) getObject(ctx context.Context, key string, first, last int64, sse sseHeaders) (objectBody, error) {
	output, err := a.client.GetObject(ctx, &s3.GetObjectInput{Bucket: &a.bucket, Key: &key,
		Range: aws.String(fmt.Sprintf("bytes=%d-%d", first, last))}, awsSSE(sse))
	if err != nil {
		return objectBody{}, err
	}
	return objectBody{ReadCloser: output.Body, size: aws.ToInt64(output.ContentLength),
		ranged: output.ContentRange != nil, etag: aws.ToString(output.ETag), modified: aws.ToTime(output.LastModified)}, nil
}

func (a *awsSDK) headObject(ctx context.Context, key string, sse sseHeaders) (objectHead, error) {
	output, err := a.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &a.bucket, Key: &key}, awsSSE(sse))
	if err != nil {
		return objectHead{}, err
	}
	head := objectHead{size: aws.ToInt64(output.ContentLength), class: classOf(string(output.StorageClass)),
		etag:      objectstore.ETag(aws.ToString(output.ETag), aws.ToTime(output.LastModified)),
		encrypted: modeOf(string(output.ServerSideEncryption), aws.ToString(output.SSECustomerAlgorithm))}
	for name, value := range output.Metadata {
		if strings.EqualFold(name, uploadName) {
			head.upload = value
		}
	}
	return head, nil
}

// decodeKey decodes a key in a listing if the response is URL-encoded. Listings ask for URL encoding, because keys
// written by other programs may contain characters that XML cannot represent, but some stores ignore the option.
func decodeKey(key *string, encoding types.EncodingType) (string, error) {
	if encoding != types.EncodingTypeUrl {
		return aws.ToString(key), nil
	}
	return url.QueryUnescape(aws.ToString(key))
}

func (a *awsSDK) listObjects(ctx context.Context, prefix, after, cursor string) (objectPage, error) {
	input := &s3.ListObjectsV2Input{Bucket: &a.bucket, Prefix: &prefix,
		StartAfter: orNil(after), ContinuationToken: orNil(cursor), EncodingType: types.EncodingTypeUrl}
	if size := objectstore.PageSize(ctx); size > 0 {
		input.MaxKeys = new(int32(size))
	}
	output, err := a.client.ListObjectsV2(ctx, input)
	if err != nil {
		return objectPage{}, err
	}
	page := objectPage{more: aws.ToBool(output.IsTruncated), cursor: aws.ToString(output.NextContinuationToken)}
	for _, object := range output.Contents {
		key, err := decodeKey(object.Key, output.EncodingType)
		if err != nil {
			return objectPage{}, err
		}
		page.objects = append(page.objects, objectstore.ObjectInfo{Key: key, Size: aws.ToInt64(object.Size),
			ETag:  objectstore.ETag(aws.ToString(object.ETag), aws.ToTime(object.LastModified)),
			Class: classOf(string(object.StorageClass))})
	}
	return page, nil
}

func (a *awsSDK) deleteObject(ctx context.Context, key string) error {
	_, err := a.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &a.bucket, Key: &key})
	return err
}

// contentMD5 replaces the library's checksum, which older stores reject, by Content-MD5. Only a multi-object delete
// requires a checksum.
func contentMD5(options *s3.Options) {
	options.APIOptions = append(options.APIOptions, func(stack *middleware.Stack) error {
		if _, err := stack.Finalize.Remove("AWSChecksum:ComputeInputPayloadChecksum"); err != nil {
			return err
		}
		return smithyhttp.AddContentChecksumMiddleware(stack)
	})
}

func (a *awsSDK) deleteObjects(ctx context.Context, keys []string) ([]undeleted, error) {
	identifiers := make([]types.ObjectIdentifier, len(keys))
	for i := range keys {
		identifiers[i].Key = &keys[i]
	}
	output, err := a.client.DeleteObjects(ctx, &s3.DeleteObjectsInput{
		Bucket: &a.bucket, Delete: &types.Delete{Objects: identifiers, Quiet: aws.Bool(true)},
	}, contentMD5)
	if err != nil {
		return nil, err
	}
	var failed []undeleted
	for _, one := range output.Errors {
		failed = append(failed, undeleted{key: aws.ToString(one.Key), code: aws.ToString(one.Code),
			message: aws.ToString(one.Message)})
	}
	return failed, nil
}

func (a *awsSDK) createUpload(ctx context.Context, key, name, class string, checksums bool) (string, error) {
	input := &s3.CreateMultipartUploadInput{Bucket: &a.bucket, Key: &key, ContentType: aws.String(contentType),
		Metadata: map[string]string{uploadName: name}, StorageClass: types.StorageClass(class)}
	if checksums {
		input.ChecksumAlgorithm = types.ChecksumAlgorithmCrc32c
	}
	output, err := a.client.CreateMultipartUpload(ctx, input, awsSSE(a.encryption.ofNewObject()))
	if err != nil {
		return "", err
	}
	return aws.ToString(output.UploadId), nil
}

func (a *awsSDK) putPart(ctx context.Context, key, id string, number int, body *remote.BodyReader, part payload) (
	string, error,
) {
	output, err := a.client.UploadPart(ctx, &s3.UploadPartInput{Bucket: &a.bucket, Key: &key, UploadId: &id,
		PartNumber: aws.Int32(int32(number)), Body: body, ContentLength: &part.size,
		ChecksumCRC32C: orNil(part.checksum)}, unsigned(part), awsSSE(a.encryption.ofUpload()))
	if err != nil {
		return "", err
	}
	return aws.ToString(output.ETag), nil
}

func (a *awsSDK) completeUpload(ctx context.Context, key, id string, parts []uploadedPart) error {
	completed := make([]types.CompletedPart, len(parts))
	for i, part := range parts {
		completed[i] = types.CompletedPart{PartNumber: aws.Int32(int32(i + 1)), ETag: &part.etag,
			ChecksumCRC32C: orNil(part.checksum)}
	}
	_, err := a.client.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{Bucket: &a.bucket, Key: &key,
		UploadId: &id, MultipartUpload: &types.CompletedMultipartUpload{Parts: completed}}, awsSSE(a.encryption.ofUpload()))
	return err
}

func (a *awsSDK) abortUpload(ctx context.Context, key, id string) error {
	_, err := a.client.AbortMultipartUpload(ctx, &s3.AbortMultipartUploadInput{Bucket: &a.bucket, Key: &key,
		UploadId: &id})
	return err
}

func (a *awsSDK) listUploads(ctx context.Context, prefix string, cursor uploadCursor) (uploadPage, error) {
	output, err := a.client.ListMultipartUploads(ctx, &s3.ListMultipartUploadsInput{Bucket: &a.bucket,
		Prefix: orNil(prefix), KeyMarker: orNil(cursor.key), UploadIdMarker: orNil(cursor.id),
		EncodingType: types.EncodingTypeUrl})
	if err != nil {
		return uploadPage{}, err
	}
	next, err := decodeKey(output.NextKeyMarker, output.EncodingType)
	if err != nil {
		return uploadPage{}, err
	}
	page := uploadPage{more: aws.ToBool(output.IsTruncated),
		cursor: uploadCursor{key: next, id: aws.ToString(output.NextUploadIdMarker)}}
	for _, upload := range output.Uploads {
		key, err := decodeKey(upload.Key, output.EncodingType)
		if err != nil {
			return uploadPage{}, err
		}
		page.uploads = append(page.uploads, pendingUpload{key: key, id: aws.ToString(upload.UploadId),
			began: aws.ToTime(upload.Initiated)})
	}
	return page, nil
}

func (a *awsSDK) createBucket(ctx context.Context, region string) error {
	input := &s3.CreateBucketInput{Bucket: &a.bucket}
	if region != defaultRegion {
		input.CreateBucketConfiguration = &types.CreateBucketConfiguration{
			LocationConstraint: types.BucketLocationConstraint(region)}
	}
	_, err := a.client.CreateBucket(ctx, input)
	return err
}

func (a *awsSDK) versioning(ctx context.Context) (string, error) {
	output, err := a.client.GetBucketVersioning(ctx, &s3.GetBucketVersioningInput{Bucket: &a.bucket})
	if err != nil {
		return "", err
	}
	return string(output.Status), nil
}

func (a *awsSDK) endpoint(ctx context.Context) (bucketEndpoint, error) {
	options := a.client.Options()
	resolved, err := options.EndpointResolverV2.ResolveEndpoint(ctx, s3.EndpointParameters{
		Bucket: &a.bucket, Region: &options.Region, Endpoint: options.BaseEndpoint, ForcePathStyle: &options.UsePathStyle,
		UseFIPS:      new(options.EndpointOptions.UseFIPSEndpoint == aws.FIPSEndpointStateEnabled),
		UseDualStack: new(options.EndpointOptions.UseDualStackEndpoint == aws.DualStackEndpointStateEnabled),
	})
	found := bucketEndpoint{url: resolved.URI, service: "s3", region: options.Region}
	schemes, _ := auth.GetAuthOptions(&resolved.Properties)
	for _, scheme := range schemes {
		if region, ok := smithyhttp.GetSigV4SigningRegion(&scheme.SignerProperties); ok {
			found.region = region
			found.service, _ = smithyhttp.GetSigV4SigningName(&scheme.SignerProperties)
		}
	}
	return found, err
}

func (a *awsSDK) responseOf(err error) storeResponse {
	var found storeResponse
	var api smithy.APIError
	if errors.As(err, &api) {
		found.code, found.message = api.ErrorCode(), api.ErrorMessage()
	}
	var response *smithyhttp.ResponseError
	if errors.As(err, &response) {
		found.status = response.HTTPStatusCode()
		if response.HTTPResponse() != nil {
			found.region = response.HTTPResponse().Header.Get(regionHeader)
		}
	}
	if found.code == strconv.Itoa(found.status) || found.code == remote.StatusName(found.status) {
		found.code = "" // the SDK substitutes the HTTP status for a missing error code
	}
	return found
}
