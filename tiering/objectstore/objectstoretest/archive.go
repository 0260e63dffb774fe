package objectstoretest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Archive is a mock of the bucket "archive", which other programs have filled. It serves the listings and reads of S3,
// Azure and Google Cloud Storage concurrently, and fails the test on any other request. It is an http.RoundTripper for
// tests in fake time, and Listen gives it an address. Set the fields only between operations.
type Archive struct {
	// Latency delays each response. If it is set, a download also takes its time at DistantBytesPerSecond.
	Latency time.Duration
	// Reject, if not nil, is called for each request with its key or prefix. It returns 0, or an HTTP status to fail with.
	// 409 means that the object is archived.
	Reject func(operation objectstore.Operation, key string) (status int)

	t        testing.TB
	endpoint string

	mu       sync.Mutex // guards the fields below
	objects  map[string]archived
	keys     []string // sorted; nil after a change
	serial   int
	inFlight int
	usage    ArchiveUsage
}

type archived struct {
	data []byte
	etag string
}

// ArchiveUsage counts the requests to an Archive.
type ArchiveUsage struct {
	Lists, Stats, Gets int
	Bytes              int64 // of downloads
	MostInFlight       int
}

// NewArchive returns an empty Archive. It sets credentials in the environment, so that no client looks for others.
func NewArchive(t testing.TB) *Archive {
	none := filepath.Join(t.TempDir(), "none")
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "topsecret", "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_CONFIG_FILE": none, "AWS_SHARED_CREDENTIALS_FILE": none, "AWS_PROFILE": "", "AWS_CA_BUNDLE": "",
		"AZURE_STORAGE_KEY": "topsecretAAA", "AZURE_STORAGE_ACCOUNT": "", "AZURE_STORAGE_CONNECTION_STRING": "",
	} {
		t.Setenv(name, value)
	}
	return &Archive{t: t, endpoint: "http://store.invalid", objects: map[string]archived{}}
}

// Listen serves the Archive on a loopback port until the test ends, and makes URL use that port.
func (a *Archive) Listen() *Archive {
	server := httptest.NewServer(a)
	a.t.Cleanup(server.Close)
	a.endpoint = server.URL
	return a
}

// URL returns the URL of a key, prefix or pattern, with the options that the scheme needs.
func (a *Archive) URL(scheme, key string) string {
	text := scheme + "://archive/" + key + "?endpoint=" + a.endpoint
	if scheme == storeurl.Azure {
		text += "&account=test"
	}
	return text
}

// Put stores an object with a new ETag. The key may be any text, and data may be empty. nil deletes the object.
func (a *Archive) Put(key string, data []byte) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.serial++
	a.objects[key], a.keys = archived{data, fmt.Sprintf("%032d", a.serial)}, nil
	if data == nil {
		delete(a.objects, key)
	}
}

// TakeUsage returns the usage counters and resets them.
func (a *Archive) TakeUsage() (usage ArchiveUsage) {
	a.mu.Lock()
	defer a.mu.Unlock()
	usage, a.usage = a.usage, ArchiveUsage{}
	return usage
}

// RoundTrip implements http.RoundTripper.
func (a *Archive) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	a.ServeHTTP(w, r)
	if r.Context().Err() != nil {
		return nil, r.Context().Err()
	}
	response := w.Result()
	response.Request = r
	return response, nil
}

// archiveRequest is a request in any of the protocols.
type archiveRequest struct {
	scheme      string
	operation   objectstore.Operation
	bucket, key string // for a listing, key is the prefix
	after       string
	pageSize    int
}

func parseArchiveRequest(r *http.Request) archiveRequest {
	parsed, query := archiveRequest{scheme: storeurl.S3, operation: objectstore.OpGet}, r.URL.Query()
	resource, isGoogle := strings.CutPrefix(r.URL.Path, "/storage/v1/b/")
	parsed.bucket, parsed.key, _ = strings.Cut(strings.TrimPrefix(resource, "/"), "/")
	if isGoogle {
		parsed.scheme, parsed.key = storeurl.Google, strings.TrimPrefix(strings.TrimPrefix(parsed.key, "o"), "/")
	} else if r.Header.Get("X-Ms-Version") != "" {
		parsed.scheme = storeurl.Azure
	}
	if parsed.key == "" {
		parsed.operation, parsed.key = objectstore.OpList, query.Get("prefix")
		parsed.after, _ = url.QueryUnescape(query.Get("continuation-token") + query.Get("marker") + query.Get("pageToken"))
		parsed.after = cmp.Or(parsed.after, query.Get("start-after"))
		size := cmp.Or(query.Get("max-keys"), query.Get("maxresults"), query.Get("maxResults"), "1000")
		parsed.pageSize, _ = strconv.Atoi(size)
	} else if r.Method == http.MethodHead || isGoogle && !query.Has("alt") {
		parsed.operation = objectstore.OpStat
	}
	return parsed
}

// ServeHTTP implements http.Handler.
func (a *Archive) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	request := parseArchiveRequest(r)
	defer a.count(request.operation)()
	if retry.Sleep(r.Context(), a.Latency) != nil {
		return
	}
	status := 0
	if a.Reject != nil {
		status = a.Reject(request.operation, request.key)
	}
	a.mu.Lock()
	object, exists := a.objects[request.key]
	a.mu.Unlock()
	switch {
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		a.t.Errorf("the archive got the request %s %s", r.Method, r.URL.Path)
		request.fail(w, http.StatusForbidden, "AccessDenied", "AuthorizationFailure", "Forbidden")
	case request.bucket != "archive":
		request.fail(w, http.StatusNotFound, "NoSuchBucket", "ContainerNotFound", "The specified bucket does not exist.")
	case status == http.StatusConflict:
		request.fail(w, status, "InvalidObjectState", "BlobArchived", "The object is archived.")
	case status != 0:
		request.fail(w, status, "", "", http.StatusText(status))
	case request.operation == objectstore.OpList:
		a.list(w, request)
	case !exists:
		request.fail(w, http.StatusNotFound, "NoSuchKey", "BlobNotFound", "No such object")
	case request.operation == objectstore.OpStat && request.scheme == storeurl.Google:
		_ = json.NewEncoder(w).Encode(object.describe(request.key))
	default:
		a.download(w, r, object)
	}
}

// count counts a request, and returns the function to call at its end.
func (a *Archive) count(operation objectstore.Operation) (end func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	*map[objectstore.Operation]*int{
		objectstore.OpList: &a.usage.Lists, objectstore.OpStat: &a.usage.Stats, objectstore.OpGet: &a.usage.Gets,
	}[operation]++
	a.inFlight++
	a.usage.MostInFlight = max(a.usage.MostInFlight, a.inFlight)
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.inFlight--
	}
}

func (r archiveRequest) fail(w http.ResponseWriter, status int, s3Code, azureCode, message string) {
	w.Header().Set("X-Ms-Error-Code", azureCode)
	w.WriteHeader(status)
	if r.scheme == storeurl.Google {
		fmt.Fprintf(w, `{"error":{"message":%q}}`, message)
	} else if r.operation != objectstore.OpStat {
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", s3Code, message)
	}
}

func (a *Archive) download(w http.ResponseWriter, r *http.Request, object archived) {
	var first, last int64
	if _, err := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-%d", &first, &last); err == nil {
		size := max(min(last+1, int64(len(object.data)))-first, 0)
		a.mu.Lock()
		a.usage.Bytes += size
		a.mu.Unlock()
		if a.Latency > 0 && retry.Sleep(r.Context(), time.Duration(size)*time.Second/DistantBytesPerSecond) != nil {
			return
		}
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("ETag", strconv.Quote(object.etag))
	w.Header().Set("X-Goog-Generation", object.etag)
	http.ServeContent(w, r, "", time.Unix(1e9, 0), bytes.NewReader(object.data))
}

func (o archived) describe(key string) map[string]string {
	return map[string]string{"name": key, "size": strconv.Itoa(len(o.data)), "generation": o.etag}
}

func (a *Archive) list(w http.ResponseWriter, r archiveRequest) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.keys == nil {
		a.keys = slices.Sorted(maps.Keys(a.objects))
	}
	start, _ := slices.BinarySearch(a.keys, r.key)
	if after, _ := slices.BinarySearch(a.keys, r.after+"\x00"); after > start {
		start = after
	}
	var items []any
	var s3, azure strings.Builder
	next := ""
	for i := start; i < len(a.keys) && strings.HasPrefix(a.keys[i], r.key); i++ {
		if i-start == r.pageSize {
			next = url.QueryEscape(a.keys[i-1])
			break
		}
		switch key, object := a.keys[i], a.objects[a.keys[i]]; r.scheme {
		case storeurl.Google:
			items = append(items, object.describe(key))
		case storeurl.Azure:
			azure.WriteString("<Blob><Name>")
			_ = xml.EscapeText(&azure, []byte(key))
			fmt.Fprintf(&azure, "</Name><Properties><Content-Length>%d</Content-Length><Etag>%s</Etag></Properties></Blob>",
				len(object.data), object.etag)
		default:
			fmt.Fprintf(&s3, `<Contents><Key>%s</Key><Size>%d</Size><ETag>"%s"</ETag></Contents>`, url.QueryEscape(key),
				len(object.data), object.etag)
		}
	}
	switch r.scheme {
	case storeurl.Google:
		_ = json.NewEncoder(w).Encode(map[string]any{"kind": "storage#objects", "items": items, "nextPageToken": next})
	case storeurl.Azure:
		fmt.Fprintf(w, "<EnumerationResults><Blobs>%s</Blobs><NextMarker>%s</NextMarker></EnumerationResults>", &azure, next)
	default:
		fmt.Fprintf(w, "<ListBucketResult><EncodingType>url</EncodingType>%s<IsTruncated>%t</IsTruncated>"+
			"<NextContinuationToken>%s</NextContinuationToken></ListBucketResult>", &s3, next != "", next)
	}
}
