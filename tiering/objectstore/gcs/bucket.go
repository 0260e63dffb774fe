package gcs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/remote"
)

// bucket implements objectstore.Backend.
type bucket struct {
	*remote.Client
	endpoint, name string
	kmsKey         string
	// These default to the constants of the same names. Tests lower them.
	maxSinglePutBytes, chunkBytes int64
}

// object is the metadata of an object.
type object struct {
	Name, Generation, KMSKeyName string
	StorageClass                 string
	Size                         int64  `json:",string"`
	TimeDeleted                  string // set if the generation is noncurrent
}

func (o object) info() objectstore.ObjectInfo {
	return objectstore.ObjectInfo{
		Key: o.Name, Size: o.Size, ETag: objectstore.ETag(o.Generation, time.Time{}), Class: o.StorageClass,
	}
}

// Connect implements objectstore.Connect for gs:// URLs.
func Connect(_ context.Context, location storeurl.URL, setup objectstore.Setup) (objectstore.Backend, error) {
	parameters := location.Query()
	b := &bucket{
		endpoint: cmp.Or(endpointOf(location), "https://storage.googleapis.com"), name: location.Host,
		kmsKey: parameters.Get("kms_key"), maxSinglePutBytes: maxSinglePutBytes, chunkBytes: chunkBytes,
	}
	switch {
	case !storeurl.IsEndpoint(b.endpoint) || strings.ContainsAny(b.endpoint, "?#"):
		return nil, errors.New("the endpoint in the object store's URL or in STORAGE_EMULATOR_HOST must be " +
			"http://HOST[:PORT] or https://HOST[:PORT]")
	case len(b.name) < 3 || strings.Trim(b.name, "abcdefghijklmnopqrstuvwxyz0123456789-_.") != "":
		return nil, errors.New("the bucket in the object store's URL must have at least 3 lower-case letters, digits, " +
			"hyphens, underscores and dots")
	case parameters.Has("kms_key") && !strings.HasPrefix(b.kmsKey, "projects/"):
		return nil, errors.New("kms_key in the object store's URL must be " +
			"projects/PROJECT/locations/LOCATION/keyRings/RING/cryptoKeys/KEY")
	}
	class, err := remote.ParseClass(parameters, "STANDARD", "NEARLINE", "COLDLINE")
	if err != nil {
		return nil, err
	}
	setup.Limiter.Ignores = func(response *http.Response) bool {
		return response.StatusCode == http.StatusTooManyRequests && limitsOneKey(string(remote.PeekError(response)))
	}
	b.Client = remote.NewClient(setup, location, b.endpoint, remote.Service{
		Fetch: b.fetchCredentials, Authorize: authorize, ParseError: parseError, RequestKind: requestKind,
		StoredEncoding: "X-Goog-Stored-Content-Encoding", ETag: "X-Goog-Generation",
	})
	b.Classes.Segments, b.Classes.Standard = class, "STANDARD"
	return b, nil
}

// endpointOf returns the endpoint given in the URL or else, as Google's libraries do, in STORAGE_EMULATOR_HOST. It
// returns "" if neither is set, which selects Google's default.
func endpointOf(location storeurl.URL) string {
	emulator := strings.TrimSuffix(os.Getenv("STORAGE_EMULATOR_HOST"), "/")
	if emulator != "" && !strings.Contains(emulator, "://") {
		emulator = "http://" + emulator
	}
	return cmp.Or(location.Endpoint(), emulator)
}

// Properties returns the Iceberg properties with which a query engine reaches the store.
func Properties(_ context.Context, location storeurl.URL) (map[string]string, error) {
	return map[string]string{"gcs.service.host": endpointOf(location)}, nil
}

func (b *bucket) url() string { return b.endpoint + "/storage/v1/b/" + b.name }

func (b *bucket) objectURL(key string) string {
	return b.url() + "/o/" + strings.ReplaceAll(url.QueryEscape(key), "+", "%20")
}

func (b *bucket) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	n, err := b.GetRange(ctx, b.objectURL(key)+"?alt=media", key, offset, dst)
	return n, b.confirmMissing(ctx, key, "", err)
}

func (b *bucket) Stat(ctx context.Context, key string) (objectstore.ObjectInfo, error) {
	if err := b.CheckRead(objectstore.OpStat, b.Label(), key, 0); err != nil {
		return objectstore.ObjectInfo{}, err
	}
	var found object
	err := b.confirmMissing(ctx, key, "", b.Do(ctx, b.metadata(key, &found)))
	if err == nil && found.Name != key {
		err = fmt.Errorf("the response does not describe the object: %w", objectstore.ErrMisbehaves)
	}
	return found.info(), b.Failure(ctx, objectstore.OpStat, key, err)
}

func (b *bucket) metadata(key string, into *object) remote.Request {
	return remote.Request{
		Operation: objectstore.OpStat, Key: key, Method: http.MethodGet, URL: b.objectURL(key),
		Read: remote.Decode(json.Unmarshal, into),
	}
}

func (b *bucket) Delete(ctx context.Context, keys ...string) error {
	return b.DeleteEach(ctx, keys, func(ctx context.Context, key string) error { return b.remove(ctx, key, "") })
}

func (b *bucket) DeleteVersion(ctx context.Context, version objectstore.Version) error {
	if version.ID == "" { // without a generation, the request would delete the current object
		return objectstore.LocalFailure(objectstore.OpDelete, b.Label(), version.Key, nil, errors.New("invalid generation"))
	}
	return b.remove(ctx, version.Key, version.ID)
}

func (b *bucket) remove(ctx context.Context, key, generation string) error {
	request := remote.Request{Operation: objectstore.OpDelete, Key: key, Method: http.MethodDelete, URL: b.objectURL(key)}
	if generation != "" {
		request.URL += "?generation=" + url.QueryEscape(generation)
	}
	if err := b.confirmMissing(ctx, key, generation, b.mutate(ctx, request)); !errors.Is(err, objectstore.ErrNotFound) {
		return err
	}
	return nil
}

// maxKeyWaits is the number of times that mutate waits for a key's rate limit. The total wait stays well below the
// timeout of an attempt.
const maxKeyWaits = 5

// mutate sends a write or delete request. Google allows about one such request per second and key, across all clients.
// If the request hits that limit, mutate waits about a second and resends it, up to maxKeyWaits times.
func (b *bucket) mutate(ctx context.Context, request remote.Request) error {
	for waits := 0; ; waits++ {
		err := b.Do(ctx, request)
		response := remote.ResponseOf(err)
		if response.Status != http.StatusTooManyRequests || !limitsOneKey(response.Message) || waits == maxKeyWaits {
			return err
		}
		if err := retry.Sleep(ctx, time.Second+time.Duration(b.Retrier.Random()%uint64(time.Second/4))); err != nil {
			return b.Failure(ctx, request.Operation, request.Key, err)
		}
	}
}

func requestKind(request *http.Request) string {
	switch query := request.URL.Query(); {
	case query.Has("upload_id") && request.Method == http.MethodDelete:
		return "abort_upload"
	case query.Has("upload_id"):
		return "upload_part"
	case query.Get("uploadType") == "resumable":
		return "create_upload"
	case query.Has("uploadType"):
		return "put_object"
	case query.Has("maxResults"):
		return "list_objects"
	case !strings.Contains(request.URL.Path, "/o/"):
		return strings.ToLower(request.Method) + "_bucket"
	case request.Method == http.MethodGet && !query.Has("alt"):
		return "head_object"
	}
	return strings.ToLower(request.Method) + "_object"
}
