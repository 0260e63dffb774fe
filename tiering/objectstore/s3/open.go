package s3

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/remote"
)

// Connect implements objectstore.Connect for s3:// and minio:// URLs.
func Connect(ctx context.Context, location storeurl.URL, setup objectstore.Setup) (objectstore.Backend, error) {
	cfg, err := parseURL(location)
	if err != nil {
		return nil, err
	}
	connection := remote.NewConnection(setup, cfg.Scheme+"://"+cfg.Bucket, requestKind)
	traffic := &recognizer{next: connection.Limited}
	cfg.Transport, cfg.Heavy, cfg.credentials = traffic, setup.Heavy, setup.Credentials
	library, cache, err := connect(ctx, &cfg, connection.Direct, connection.Renewed)
	if err != nil {
		return nil, err
	}
	if strings.ContainsFunc(cfg.Region, unicode.IsControl) { // the region is part of each request's signature
		return nil, fmt.Errorf("the region %q contains a line break or another control character: correct region= in the "+
			"URL or AWS_REGION", cfg.Region)
	}
	s := newS3(library, cache, cfg, setup)
	s.connection, s.traffic, s.prefix = connection, traffic, location.Prefix()
	s.place = fmt.Sprintf("%s (endpoint %s, region %s)", strings.TrimSuffix(s.name()+"/"+s.prefix, "/"),
		cmp.Or(cfg.Endpoint, "AWS default"), cfg.Region)
	return s, nil
}

// Traits implements Backend.
func (s *S3) Traits() objectstore.Traits {
	return objectstore.Traits{
		Label: s.name(), Place: s.place, CreatesAtomically: s.conditional.Load(),
		BilledAfterDeletion: s.classes.BilledAfterDeletion,
	}
}

// AbortUploads implements Backend.
func (s *S3) AbortUploads(ctx context.Context, before time.Time) (int, error) {
	return s.AbortStaleUploads(ctx, s.prefix, before, s.setup.InUse)
}

// Close implements Backend.
func (s *S3) Close() error {
	s.credentials.Close()
	s.connection.Close()
	return nil
}

// Properties returns the Iceberg properties with which a query engine reaches the store.
func Properties(ctx context.Context, location storeurl.URL) (map[string]string, error) {
	cfg, err := parseURL(location)
	if err == nil && cfg.Scheme != storeurl.Minio {
		var found surroundings
		if found, err = loadAWS(ctx, cfg.Region, credentialClient()); err == nil {
			err = cfg.settle(found)
		}
	}
	return map[string]string{
		"client.region":        cmp.Or(cfg.Region, os.Getenv("AWS_REGION"), defaultRegion),
		"s3.path-style-access": strconv.FormatBool(cfg.PathStyle), "s3.endpoint": cfg.Endpoint,
	}, err
}

// connect creates the SDK client for cfg.Scheme and its credential cache, and resolves cfg.Region. transport is the
// transport underneath the limiter. MinIO's SDK fetches credentials over it; for Amazon's SDK, connect installs any
// custom root certificates in it.
func connect(ctx context.Context, cfg *Config, transport http.RoundTripper, observe func(time.Time, error)) (
	sdk, *remote.CredentialCache, error,
) {
	if cfg.Scheme == storeurl.Minio {
		if err := cfg.encryption.loadKeys(cfg.Endpoint); err != nil {
			return nil, nil, err
		}
		cfg.Region = cmp.Or(cfg.Region, os.Getenv("AWS_REGION"), defaultRegion)
		credentials := remote.NewCredentialCache(minioCredentials(transport), observe)
		library, err := newMinio(*cfg, credentials)
		return library, credentials, err
	}
	found, err := loadAWS(ctx, cfg.Region, credentialClient())
	if err == nil {
		err = cfg.settle(found)
	}
	if err == nil {
		err = cfg.encryption.loadKeys(cfg.Endpoint)
	}
	if err != nil {
		return nil, nil, err
	}
	if tcp, ok := transport.(*http.Transport); ok && found.roots != nil {
		tcp.TLSClientConfig = &tls.Config{RootCAs: found.roots, MinVersion: tls.VersionTLS12}
	}
	if cfg.Region == "" {
		if cfg.Endpoint == "" {
			return nil, nil, fmt.Errorf("no region for bucket %s: set region= in the URL or AWS_REGION", cfg.Bucket)
		}
		cfg.Region = defaultRegion
	}
	if cfg.credentials != nil {
		found.fetch = cfg.credentials
	}
	credentials := remote.NewCredentialCache(found.fetch, observe)
	return newAWS(*cfg, credentials), credentials, nil
}

// s3Parameters are the parameters of an s3:// or minio:// URL.
var s3Parameters = []string{"endpoint", "region", "path_style", "checksum", "sse", "sse_kms_key", "sse_bucket_key",
	objectstore.ClassParameter}

func parseURL(location storeurl.URL) (Config, error) {
	parameters, err := location.Parameters(
		"AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, AWS_PROFILE, or the machine's role", s3Parameters...)
	if err != nil {
		return Config{}, err
	}
	cfg := Config{Scheme: location.Scheme, Bucket: location.Host,
		Endpoint: location.Endpoint(),
		Region:   parameters.Get("region"), IdleTimeout: 15 * time.Second}
	if strings.HasSuffix(cfg.Bucket, "--x-s3") || strings.HasSuffix(cfg.Bucket, "--xa-s3") {
		return Config{}, fmt.Errorf("%s is a directory bucket (S3 Express One Zone), which lists objects in no "+
			"particular order and stores them in only one zone: use a general purpose bucket", cfg.Bucket)
	}
	if cfg.Endpoint == "" && cfg.Scheme == storeurl.Minio {
		return Config{}, errors.New("a minio:// URL requires endpoint=https://HOST:PORT")
	}
	if cfg.Endpoint != "" && !storeurl.IsEndpoint(cfg.Endpoint) {
		return Config{}, errors.New("the endpoint in the object store's URL must be http://HOST[:PORT] or " +
			"https://HOST[:PORT]")
	}
	// Virtual-hosted addressing needs DNS entries, which self-hosted stores rarely have, and a matching certificate, which
	// a bucket name with dots lacks.
	cfg.Styled = parameters.Get("path_style") != ""
	defaultStyle := cfg.Endpoint != "" || strings.Contains(cfg.Bucket, ".")
	if cfg.PathStyle, err = switchOf(parameters, "path_style", "true", "false", defaultStyle); err != nil {
		return Config{}, err
	}
	if cfg.encryption, err = parseEncryption(parameters); err != nil {
		return Config{}, err
	}
	if cfg.StorageClass, err = parseClass(parameters); err != nil {
		return Config{}, err
	}
	cfg.Checksums, err = switchOf(parameters, "checksum", "on", "off", true)
	return cfg, err
}

// settle completes c with the region and endpoint settings from the AWS environment and profile. Values from the URL
// take precedence.
func (c *Config) settle(found surroundings) error {
	c.Region = found.region
	if c.Endpoint != "" {
		return nil
	}
	if found.endpoint == "" {
		c.FIPS, c.DualStack = found.fips, found.dualStack
		return nil
	}
	c.Endpoint = strings.TrimSuffix(found.endpoint, "/")
	if !storeurl.IsEndpoint(c.Endpoint) {
		return errors.New("the endpoint in AWS_ENDPOINT_URL, AWS_ENDPOINT_URL_S3 or the AWS profile's endpoint_url must be " +
			"http://HOST[:PORT] or https://HOST[:PORT]")
	}
	c.PathStyle = c.PathStyle || !c.Styled
	return nil
}

// switchOf parses the boolean URL parameter called name. The arguments yes and no are its spellings of true and false,
// and the argument otherwise is the result if it is missing or empty.
func switchOf(parameters url.Values, name, yes, no string, otherwise bool) (bool, error) {
	switch value := parameters.Get(name); value {
	case "":
		return otherwise, nil
	case yes:
		return true, nil
	case no:
		return false, nil
	default:
		return false, fmt.Errorf("invalid %s=%s in the object store's URL: use %s or %s", name, value, yes, no)
	}
}
