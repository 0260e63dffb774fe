package objectstore

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/vfs"
)

// Accepted says which URLs Open takes.
const Accepted = "s3://BUCKET/PREFIX?endpoint=https://HOST:PORT&region=NAME&path_style=true|false" +
	"&checksum=on|off&sse=s3|kms|c&storage_class=CLASS, " +
	"minio://BUCKET/PREFIX?endpoint=https://HOST:PORT with the same " +
	"parameters, file:///DIRECTORY, or mem: (for tests)"

// The schemes of stores that speak Amazon's protocol: they differ in the library that makes the requests, and with it
// in where credentials are taken from.
const (
	schemeS3    = "s3"
	schemeMinio = "minio"
)

// Dependencies is what a store needs of its surroundings.
type Dependencies struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer
	FS         vfs.FS     // of file:// buckets
	Rand       *rand.Rand // waits between attempts; the store guards it from then on
	// Policy of retries. Zero: DefaultRetryPolicy.
	Policy RetryPolicy
	// Transport of s3:// and minio:// requests, below the limiter. Nil: a TCP transport of the store's own.
	Transport http.RoundTripper
	// Heavy paces the files of a file:// bucket, and the store's own transport. It may be nil.
	Heavy *heavy.Budget
	// Reopen says that this store has been opened before. The root of a file:// bucket is then not created: while it is
	// missing, the store is unreachable.
	Reopen bool
	// Credentials replaces the environment's credentials for an s3:// URL. It is called again before they expire.
	Credentials func(context.Context) (Credentials, error)
	// InUse reports whether an object is still being uploaded, so that its multipart upload is not aborted as stale. It
	// may be nil.
	InUse func(key string) bool
}

// Open makes the store that a URL names and probes it. A store that cannot be reached is no error: it is probed again
// by Run, and until then every operation fails with ErrUnavailable. A store that answers but cannot be used is one,
// unless it is reopened: it may be full, or a proxy may have lost its route. One that accepts requests and gets them
// wrong, as by ignoring encryption, is always rejected.
func Open(ctx context.Context, text string, deps Dependencies) (*Store, error) {
	directory := NewDirectory
	if deps.Reopen {
		directory = reopenDirectory
	}
	store, err := open(ctx, text, deps, directory)
	if err != nil {
		return nil, err
	}
	store.rights = "list the bucket and read, write and delete its objects"
	err = store.Probe(ctx)
	switch {
	case err == nil:
		return store, nil
	case errors.Is(err, ErrUnavailable) && !needsOperator(err):
		deps.Logger.Error("failed to reach the object store, retrying", "err", err)
		return store, nil
	case deps.Reopen && ctx.Err() == nil && errors.As(err, new(*Error)):
		deps.Logger.Error("object store is not usable, retrying", "err", err)
		return store, nil
	}
	return nil, errors.Join(err, store.Close())
}

// open makes the store without speaking to it; a folder is opened by directory.
func open(ctx context.Context, text string, deps Dependencies, directory func(vfs.FS, string) (*Directory, error)) (
	*Store, error,
) {
	location, err := url.Parse(text)
	if err != nil {
		if strings.Contains(text, "@") { // the error would quote a password up to its first slash
			err = errors.New("it must not contain credentials")
		}
		return nil, fmt.Errorf("invalid object store URL (%w); use one of %s", withoutURL(err), Accepted)
	}
	if location.User != nil {
		return nil, errors.New("the object store's URL must not contain credentials, because they would appear in logs. " +
			"Use AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, AWS_PROFILE, or the machine's role")
	}
	if deps.Policy == (RetryPolicy{}) {
		deps.Policy = DefaultRetryPolicy()
	}
	metrics, err := NewMetrics(deps.Registerer)
	if err != nil {
		return nil, err
	}
	store := &Store{
		logger: deps.Logger, retrier: NewRetrier(deps.Logger, deps.Rand, deps.Policy), limiter: NewLimiter(),
		inUse: deps.InUse,
	}
	var bucket Bucket
	switch location.Scheme {
	case schemeS3, schemeMinio:
		bucket, err = store.openS3(ctx, location, deps, metrics)
	case "file":
		bucket, err = store.openDirectory(location, deps.Heavy.FS(deps.FS), directory)
	case "mem":
		bucket, store.place, store.label = NewMemory(), "mem:", "mem:"
	default:
		err = fmt.Errorf("%q is not an object store URL; use one of %s", location.Redacted(), Accepted)
	}
	if err != nil {
		return nil, err
	}
	store.wrap(bucket, metrics)
	return store, nil
}

// withoutURL is a parse error without the URL in it, which may hold a secret.
func withoutURL(err error) error {
	var parse *url.Error
	if errors.As(err, &parse) {
		return parse.Err
	}
	return err
}

// wrap puts the wrappers on: metrics see each attempt, retries see whole keys, users see keys below the folder.
func (s *Store) wrap(bucket Bucket, metrics *Metrics) {
	s.retrier.retry = func(operation Operation) {
		metrics.retries.WithLabelValues(s.label, string(operation)).Inc()
	}
	scheduled := NewScheduled(NewInstrumented(bucket, s.label, metrics), s.limiter)
	scheduled.OnRepeat = func() { metrics.repeats.WithLabelValues(s.label).Inc() }
	if s.s3 == nil { // a second read of a slow disk only adds to its queue
		scheduled.reads, scheduled.listings = nil, nil
	}
	s.Bucket = NewPrefixed(NewRetrying(scheduled, s.retrier), s.folder)
}

func (s *Store) openDirectory(location *url.URL, fsys vfs.FS, open func(vfs.FS, string) (*Directory, error)) (
	Bucket, error,
) {
	if location.Host != "" || location.Path == "" || location.RawQuery != "" {
		return nil, fmt.Errorf("%q does not name a directory: file:///PATH has three slashes and nothing after the path",
			location.Redacted())
	}
	directory, err := open(fsys, location.Path)
	if err != nil {
		return nil, err
	}
	s.place, s.label, s.closer = directory.name(), directory.name(), directory
	s.directory = directory
	return directory, nil
}

func (s *Store) openS3(ctx context.Context, location *url.URL, deps Dependencies, metrics *Metrics) (
	Bucket, error,
) {
	cfg, err := parseS3URL(location)
	if err != nil {
		return nil, err
	}
	s.folder = strings.Trim(location.Path, "/")
	if s.folder != "" {
		if err := CheckKey(s.folder); err != nil {
			return nil, fmt.Errorf("the prefix in the object store's URL: %w", err)
		}
	}
	transport := deps.Transport
	if transport == nil {
		tcp := newTransport(deps.Heavy)
		transport, s.closer = tcp, closeIdle{tcp}
	}
	s.label = cfg.Scheme + "://" + cfg.Bucket
	s.traffic = &traffic{
		next: transport, heavy: deps.Heavy, requests: metrics.http.MustCurryWith(prometheus.Labels{"bucket": s.label}),
	}
	cfg.Transport, cfg.Heavy = s.limiter.Transport(s.traffic), deps.Heavy
	cfg.credentials = deps.Credentials
	library, credentials, err := connect(ctx, &cfg, transport, func(expires time.Time, err error) {
		metrics.renewed(s.label, expires, err)
	})
	if err != nil {
		return nil, err
	}
	s.s3 = newS3(library, credentials, cfg, s.retrier)
	s.s3.traffic = s.traffic
	endpoint := cfg.Endpoint
	if endpoint == "" {
		endpoint = "AWS default"
	}
	s.place = fmt.Sprintf("%s (endpoint %s, region %s)", strings.TrimSuffix(s.label+"/"+s.folder, "/"), endpoint,
		cfg.Region)
	return s.s3, nil
}

// connect makes the library that the URL asks for, with its credentials, and settles the region. What gives credentials
// is asked over transport, beside the requests to the store.
func connect(ctx context.Context, cfg *S3Config, transport http.RoundTripper, observe func(time.Time, error)) (
	sdk, *credentialCache, error,
) {
	if cfg.Scheme == schemeMinio {
		if err := cfg.encryption.loadKeys(cfg.Endpoint); err != nil {
			return nil, nil, err
		}
		cfg.Region = cmp.Or(cfg.Region, os.Getenv("AWS_REGION"), defaultRegion)
		credentials := newCredentialCache(minioCredentials(transport), observe)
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
		found.fetch = fetchFrom(cfg.credentials)
	}
	credentials := newCredentialCache(found.fetch, observe)
	return newAWS(*cfg, credentials), credentials, nil
}

// s3Parameters are the parameters of an s3:// or minio:// URL.
var s3Parameters = []string{"endpoint", "region", "path_style", "checksum", "sse", "sse_kms_key", "sse_bucket_key",
	classParameter}

func parseS3URL(location *url.URL) (S3Config, error) {
	parameters, err := url.ParseQuery(location.RawQuery)
	if err != nil {
		return S3Config{}, fmt.Errorf("the parameters in the object store's URL: %w", err)
	}
	for name, values := range parameters {
		if !slices.Contains(s3Parameters, name) {
			return S3Config{}, fmt.Errorf("the object store's URL has an unknown parameter %q; the parameters are %s "+
				"(credentials come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, AWS_PROFILE, or the machine's role)", name,
				strings.Join(s3Parameters, ", "))
		}
		if len(values) > 1 {
			return S3Config{}, fmt.Errorf("the object store's URL has the parameter %q twice", name)
		}
	}
	s3Config := S3Config{Scheme: location.Scheme, Bucket: location.Host,
		Endpoint: strings.TrimSuffix(parameters.Get("endpoint"), "/"),
		Region:   parameters.Get("region"), IdleTimeout: 15 * time.Second}
	if s3Config.Bucket == "" || location.Port() != "" || location.Opaque != "" {
		return S3Config{}, fmt.Errorf("the object store's URL has no bucket: %s", Accepted)
	}
	if strings.HasSuffix(s3Config.Bucket, "--x-s3") || strings.HasSuffix(s3Config.Bucket, "--xa-s3") {
		return S3Config{}, fmt.Errorf("%s is a directory bucket (S3 Express One Zone), which lists objects in no "+
			"particular order and stores them in only one zone: use a general purpose bucket", s3Config.Bucket)
	}
	if s3Config.Endpoint == "" && s3Config.Scheme == schemeMinio {
		return S3Config{}, fmt.Errorf("a minio:// URL requires endpoint=https://HOST:PORT: %s", Accepted)
	}
	if s3Config.Endpoint != "" && !isEndpoint(s3Config.Endpoint) {
		return S3Config{}, errors.New("the endpoint in the object store's URL must be http://HOST[:PORT] or " +
			"https://HOST[:PORT]")
	}
	// Names of buckets in front of the host need DNS entries, which stores of one's own rarely have, and certificates that
	// cover them, which no name with dots in it has.
	s3Config.Styled = parameters.Get("path_style") != ""
	defaultStyle := s3Config.Endpoint != "" || strings.Contains(s3Config.Bucket, ".")
	if s3Config.PathStyle, err = switchOf(parameters, "path_style", "true", "false", defaultStyle); err != nil {
		return S3Config{}, err
	}
	if s3Config.encryption, err = parseEncryption(parameters); err != nil {
		return S3Config{}, err
	}
	if s3Config.StorageClass, err = parseClass(parameters); err != nil {
		return S3Config{}, err
	}
	s3Config.Checksums, err = switchOf(parameters, "checksum", "on", "off", true)
	return s3Config, err
}

// isEndpoint reports whether a text is the URL of a host and nothing more.
func isEndpoint(text string) bool {
	endpoint, err := url.Parse(text)
	return err == nil && (endpoint.Scheme == "http" || endpoint.Scheme == "https") && endpoint.Host != "" &&
		endpoint.Path == "" && endpoint.RawQuery == "" && endpoint.User == nil
}

// settle fills in what the URL leaves to the surroundings.
func (c *S3Config) settle(found surroundings) error {
	c.Region = found.region
	if c.Endpoint != "" {
		return nil
	}
	if found.endpoint == "" {
		c.FIPS, c.DualStack = found.fips, found.dualStack
		return nil
	}
	c.Endpoint = strings.TrimSuffix(found.endpoint, "/")
	if !isEndpoint(c.Endpoint) {
		return errors.New("the endpoint in AWS_ENDPOINT_URL, AWS_ENDPOINT_URL_S3 or the AWS profile's endpoint_url must be " +
			"http://HOST[:PORT] or https://HOST[:PORT]")
	}
	c.PathStyle = c.PathStyle || !c.Styled
	return nil
}

// switchOf reads a parameter with two values.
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
