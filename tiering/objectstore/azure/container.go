package azure

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/remote"
)

// container implements objectstore.Backend.
type container struct {
	*remote.Client
	account, endpoint, name string
	authority               string // the Entra ID host of the account's cloud; empty for the public cloud
	scope                   string // the encryption scope of new blobs
	// These fields default to the constants of the same names. Tests lower them.
	maxSinglePutBytes, blockBytes int64

	namespace atomic.Int32 // whether the account's namespace is flat or hierarchical; set by findNamespace
	sending   atomic.Int32 // number of uploads that are sending blocks
}

// Connect is the objectstore.Connect function for azure:// URLs.
func Connect(_ context.Context, location storeurl.URL, setup objectstore.Setup) (objectstore.Backend, error) {
	parameters := location.Query()
	c := &container{
		account: location.Account(), endpoint: location.Endpoint(), name: location.Host, authority: authorityOf(location),
		scope: parameters.Get("encryption_scope"), maxSinglePutBytes: maxSinglePutBytes, blockBytes: blockBytes,
	}
	switch {
	case !storeurl.IsEndpoint(strings.TrimSuffix(c.endpoint, "/"+c.account)):
		return nil, errors.New("the endpoint in the object store's URL must be https://HOST[:PORT], or " +
			"http://HOST:PORT/ACCOUNT for an emulator")
	case !isName(c.name):
		return nil, errors.New("the container in the object store's URL must have 3 to 63 lower-case letters, digits " +
			"and hyphens")
	case hasFinalDot(location.Prefix()):
		return nil, fmt.Errorf("the prefix in the object store's URL: %w", errFinalDot)
	case parameters.Has("encryption_scope") && !isName(strings.ToLower(c.scope)):
		return nil, errors.New("encryption_scope in the object store's URL must be the name of a scope")
	}
	class, err := remote.ParseClass(parameters, "Hot", "Cool", "Cold")
	if err != nil {
		return nil, err
	}
	c.Client = remote.NewClient(setup, location, c.endpoint, remote.Service{
		Fetch: c.fetchCredentials, Authorize: c.authorize, ParseError: parseError, RequestKind: requestKind, ETag: "ETag",
	})
	c.Classes.Segments, c.Classes.Standard = class, "Hot"
	return c, nil
}

func isName(text string) bool {
	return len(text) >= 3 && len(text) <= 63 && strings.Trim(text, "abcdefghijklmnopqrstuvwxyz0123456789-") == ""
}

// Properties returns the Iceberg properties with which a query engine reaches the store.
func Properties(_ context.Context, location storeurl.URL) (map[string]string, error) {
	properties := map[string]string{"adls.account-name": location.Account()}
	if !storeurl.IsAzure(location.Endpoint()) {
		properties["adls.connection-string."+location.AccountHost()] = location.Endpoint()
	} else if host := strings.Replace(location.AccountHost(), ".dfs.", ".blob.", 1); !strings.HasSuffix(host,
		".core.windows.net") { // PyIceberg assumes the public cloud, whatever the location says
		properties["adls.account-host"] = host
	}
	return properties, nil
}

// url returns the URL of a blob, or of the container if the key is empty.
func (c *container) url(key, query string) string {
	escaped := strings.ReplaceAll(strings.ReplaceAll(url.QueryEscape(key), "+", "%20"), "%2F", "/")
	return strings.TrimSuffix(strings.TrimSuffix(c.endpoint+"/"+c.name+"/"+escaped, "/")+"?"+query, "?")
}

func (c *container) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	return c.GetRange(ctx, c.url(key, ""), key, offset, dst)
}

func (c *container) Stat(ctx context.Context, key string) (info objectstore.ObjectInfo, err error) {
	if err := c.CheckRead(objectstore.OpStat, c.Label(), key, 0); err != nil {
		return info, err
	}
	err = c.Do(ctx, c.head(key, func(_ context.Context, response *http.Response) error {
		if strings.EqualFold(response.Header.Get("X-Ms-Meta-Hdi_isfolder"), "true") { // a directory
			return objectstore.LocalFailure(objectstore.OpStat, c.Label(), key, objectstore.ErrNotFound, nil)
		}
		if response.ContentLength < 0 {
			return fmt.Errorf("the response has no Content-Length: %w", objectstore.ErrMisbehaves)
		}
		info = objectstore.ObjectInfo{Key: key, Size: response.ContentLength, Class: response.Header.Get(tierHeader),
			ETag: objectstore.ETag(response.Header.Get("ETag"), remote.Modified(response))}
		return nil
	}))
	return info, err
}

func (c *container) head(key string, read remote.Consumer) remote.Request {
	return remote.Request{
		Operation: objectstore.OpStat, Key: key, Method: http.MethodHead, URL: c.url(key, ""),
		Read: read,
	}
}

func (c *container) Delete(ctx context.Context, keys ...string) error {
	return c.DeleteEach(ctx, keys, func(ctx context.Context, key string) error {
		err := c.remove(ctx, key, "", nil)
		if remote.ResponseOf(err).Code == "SnapshotsPresent" { // Azure deletes a blob only together with its snapshots
			return c.remove(ctx, key, "", map[string]string{"X-Ms-Delete-Snapshots": "include"})
		}
		return err
	})
}

// DeleteVersion implements objectstore.Versions. version.ID must be a query parameter as returned by ListVersions:
// "versionid=..." or "snapshot=...".
func (c *container) DeleteVersion(ctx context.Context, version objectstore.Version) error {
	if name, id, _ := strings.Cut(version.ID, "="); id == "" || name != "versionid" && name != "snapshot" {
		// Without a version or snapshot id, the request would delete the current blob.
		return objectstore.LocalFailure(objectstore.OpDelete, c.Label(), version.Key, nil, errors.New("invalid version id"))
	}
	err := c.remove(ctx, version.Key, version.ID, nil)
	if failure, ok := errors.AsType[*objectstore.Error](err); ok && failure.Kind == objectstore.ErrDenied {
		failure.Err = fmt.Errorf("%w (deleting versions requires the role Storage Blob Data Owner)", failure.Err)
	}
	return err
}

func (c *container) remove(ctx context.Context, key, query string, header map[string]string) error {
	err := c.Do(ctx, remote.Request{
		Operation: objectstore.OpDelete, Key: key, Method: http.MethodDelete, URL: c.url(key, query), Header: header,
	})
	if errors.Is(err, objectstore.ErrNotFound) {
		return nil
	}
	return err
}

func requestKind(request *http.Request) string {
	switch query := request.URL.Query(); {
	case query.Get("comp") == "block":
		return "upload_part"
	case query.Get("comp") == "blocklist":
		return "complete_upload"
	case query.Get("comp") == "list":
		return "list_objects"
	case query.Has("restype"):
		return strings.ToLower(request.Method) + "_bucket"
	}
	return strings.ToLower(request.Method) + "_object"
}
