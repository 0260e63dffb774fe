package storeurl

import (
	"errors"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"
)

// The schemes of object stores. S3 and Minio speak the same protocol, with different libraries and credentials.
const (
	S3     = "s3"
	Minio  = "minio"
	Azure  = "azure"
	Google = "gs"
	File   = "file"
	Memory = "mem"
)

// kind describes the URLs of one scheme.
type kind struct {
	scheme   string
	form     string           // the URL's syntax, for error messages
	location func(URL) string // see URL.Location
	bearer   bool             // see URL.UsesBearerTokens
	// parameters lists the query parameters that Parse accepts, so that a valid URL cannot carry a secret in an unknown
	// one. If it is nil, the store's implementation checks the parameters instead.
	parameters []string
	variable   string // an environment variable for credentials, for messages
}

var kinds = []kind{
	{scheme: S3, form: "s3://BUCKET/PREFIX", location: locationIn(S3)},
	{scheme: Minio, form: "minio://BUCKET/PREFIX?endpoint=URL", location: locationIn(S3)},
	{
		scheme: Azure, form: "azure://CONTAINER/PREFIX?account=NAME", location: azureLocation, bearer: true,
		parameters: []string{"account", "endpoint", "encryption_scope", "storage_class"}, variable: "AZURE_STORAGE_KEY",
	},
	{
		scheme: Google, form: "gs://BUCKET/PREFIX", location: locationIn(Google), bearer: true,
		parameters: []string{"endpoint", "kms_key", "storage_class"}, variable: "GOOGLE_APPLICATION_CREDENTIALS",
	},
	{scheme: File, form: "file:///DIRECTORY", location: func(u URL) string { return "file://" + path.Clean(u.Path) }},
}

func locationIn(scheme string) func(URL) string {
	return func(u URL) string { return scheme + "://" + u.Host + strings.TrimRight(u.Path, "/") }
}

// Forms returns a description of the accepted URL forms, for error messages.
func Forms() string {
	var forms []string
	for _, k := range kinds {
		forms = append(forms, k.form)
	}
	return strings.Join(forms[:len(forms)-1], ", ") + " or " + forms[len(forms)-1]
}

// URL is the URL of an object store.
type URL struct{ url.URL }

// Stored returns a URL that firn has stored, in the form that Parse accepts. Release 0.7 stored a fragment, but ignored
// it. The metadata keeps the fragment, because nodes of both releases compare their states.
func Stored(text string) string {
	text, _, _ = strings.Cut(text, "#")
	return text
}

// Parse parses an object store URL. It checks the scheme, and that the URL names a bucket or directory and has no user
// name or password. Most parameters are left for the store to check. Azure locations such as abfss:// are converted to
// azure:// URLs.
func Parse(text string) (URL, error) {
	parsed, err := url.Parse(text)
	if err != nil {
		err = errors.Unwrap(err)
		if strings.Contains(text, "@") { // the error would quote a part of a password
			err = errors.New("it must not contain credentials")
		}
		return URL{}, fmt.Errorf("invalid object store URL (%w); use one of %s", err, Forms())
	}
	if strings.Contains(text, "#") { // a fragment would be ignored, so that the URL names another place
		return URL{}, errors.New("the object store's URL must not contain #. Remove it and what follows, " +
			"or write %23 if it is part of a name")
	}
	u := URL{*parsed}
	if isAzureLocation(u.Scheme) {
		if u, err = fromAzureLocation(u); err != nil {
			return URL{}, err
		}
	}
	return u, u.check()
}

func (u URL) check() error {
	switch {
	case u.User != nil:
		return errors.New("the object store's URL must not contain credentials, because they would appear in logs. " +
			"Use environment variables, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or the machine's role")
	case u.Scheme == Memory:
	case u.kind().scheme == "":
		shown := url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}
		if strings.Contains(u.Path, "=") { // the text may be a connection string with a secret
			shown.Path = "..."
		}
		return fmt.Errorf("%q is not an object store URL; use one of %s", shown.String(), Forms())
	case u.Scheme == File:
		if u.Host != "" || u.Path == "" {
			return errors.New("the URL does not name a directory: file:///PATH has three slashes")
		}
	case u.Host == "" || u.Port() != "":
		return fmt.Errorf("the object store's URL has no bucket: use %s", u.kind().form)
	case u.kind().parameters != nil:
		return u.checkParameters()
	}
	return nil
}

func (u URL) checkParameters() error {
	switch _, err := u.Parameters("the environment, such as "+u.kind().variable, u.kind().parameters...); {
	case err != nil:
		return err
	case strings.ContainsAny(u.Query().Get("endpoint"), "?#@="):
		return errors.New("the endpoint in the object store's URL must be https://HOST[:PORT], without credentials")
	case u.Scheme == Azure:
		return u.checkAccount()
	}
	return nil
}

func (u URL) kind() kind {
	if i := slices.IndexFunc(kinds, func(k kind) bool { return k.scheme == u.Scheme }); i >= 0 {
		return kinds[i]
	}
	return kind{}
}

// Prefix returns the key prefix in the bucket, without leading or trailing slashes. It is "" for the schemes File and
// Memory.
func (u URL) Prefix() string {
	if u.Scheme == File || u.Scheme == Memory {
		return ""
	}
	return strings.Trim(u.Path, "/")
}

// Location returns the URL in the form that query engines use, such as s3://BUCKET/PREFIX, or "" if they cannot read
// the store.
func (u URL) Location() string {
	if location := u.kind().location; location != nil {
		return location(u)
	}
	return ""
}

// Parameters returns the URL's query parameters. It fails if one is repeated or is not in known. credentials is a
// phrase for the error message that says where credentials come from.
func (u URL) Parameters(credentials string, known ...string) (url.Values, error) {
	parameters, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return nil, fmt.Errorf("the parameters in the object store's URL: %w", err)
	}
	for name, values := range parameters {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("the object store's URL has an unknown parameter %q; the parameters are %s "+
				"(credentials come from %s)", name, strings.Join(known, ", "), credentials)
		}
		if len(values) > 1 {
			return nil, fmt.Errorf("the object store's URL has the parameter %q twice", name)
		}
	}
	return parameters, nil
}

// Endpoint returns the URL's endpoint parameter. Without one, it returns the account's public endpoint for Azure, and
// "" for other schemes.
func (u URL) Endpoint() string {
	endpoint := strings.TrimSuffix(u.Query().Get("endpoint"), "/")
	if endpoint == "" && u.Scheme == Azure {
		return "https://" + u.Account() + ".blob." + azureDomains[0]
	}
	return endpoint
}

// UsesBearerTokens reports whether requests may carry a token that their recipient could reuse elsewhere.
func (u URL) UsesBearerTokens() bool { return u.kind().bearer }

// IsGoogle reports whether endpoint is an HTTPS URL in the domain googleapis.com.
func IsGoogle(endpoint string) bool { return isBelow(endpoint, "googleapis.com") }

func isBelow(endpoint, domain string) bool {
	u, err := url.Parse(endpoint)
	return err == nil && u.Scheme == "https" && !strings.HasPrefix(u.Host, "[") &&
		strings.HasSuffix(strings.ToLower(u.Hostname()), "."+domain)
}

// IsEndpoint reports whether text is an HTTP or HTTPS URL with a host but no path, query or credentials.
func IsEndpoint(text string) bool {
	endpoint, err := url.Parse(text)
	return err == nil && (endpoint.Scheme == "http" || endpoint.Scheme == "https") && endpoint.Host != "" &&
		endpoint.Path == "" && endpoint.RawQuery == "" && endpoint.User == nil
}
