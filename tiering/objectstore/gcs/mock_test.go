package gcs

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// useTokenService selects the mock's token service, so that no test reaches the default chain.
func useTokenService(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials.json")
	text := `{"type":"authorized_user","client_id":"id","client_secret":"dummy","refresh_token":"dummy","token_uri":"https://tokens.example/token"}`
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", file)
	t.Setenv("STORAGE_EMULATOR_HOST", "")
}

// mock is the bucket "box", and a token service.
type mock struct {
	objectstoretest.Cloud
	rules         string
	sessions      map[string]*session
	written       map[string]time.Time // if not nil, a key allows one change a second
	authorization string               // of the last request
}

type session struct {
	Name, CRC32C, StorageClass string
	query                      url.Values
	data                       []byte
	done                       bool
}

func newMock() *mock {
	m := &mock{sessions: map[string]*session{}}
	m.URL = "gs://box/p"
	m.Connect = func(ctx context.Context, location storeurl.URL, setup objectstore.Setup) (objectstore.Backend, error) {
		backend, err := Connect(ctx, location, setup)
		if b, ok := backend.(*bucket); ok {
			b.maxSinglePutBytes, b.chunkBytes = 512<<10, 512<<10
		}
		return backend, err
	}
	m.Serve = func(w http.ResponseWriter, r *http.Request, body []byte) {
		if status, message := m.serve(w, r, body); status != 0 && r.URL.Query().Has("alt") {
			http.Error(w, message, status)
		} else if status != 0 {
			http.Error(w, fmt.Sprintf(`{"error":{"message":%q}}`, message), status)
		}
	}
	return m
}

func describe(g *objectstoretest.Generation) map[string]string {
	fields := map[string]string{"name": g.Key, "size": strconv.Itoa(len(g.Data)), "generation": g.ID, "kmsKeyName": g.Encryption, "storageClass": g.Class}
	if !g.Current {
		fields["timeDeleted"] = "2026-01-02T03:04:05.000Z"
	}
	return fields
}

const tooOften = "The object exceeded the rate limit for object mutation operations (create, update, and delete)."

func (m *mock) limited(key string) bool {
	limited := time.Since(m.written[key]) < time.Second
	if m.written != nil && !limited {
		m.written[key] = time.Now()
	}
	return limited
}

func (m *mock) serve(w http.ResponseWriter, r *http.Request, body []byte) (status int, message string) {
	resource, query := strings.TrimPrefix(r.URL.Path, "/storage/v1/b/box"), r.URL.Query()
	key := strings.TrimPrefix(resource, "/o/")
	m.authorization = r.Header.Get("Authorization")
	switch found := m.Find(key, query.Get("generation")); {
	case r.URL.Host == "tokens.example":
		m.IssueToken(w)
	case !m.HasToken(r) || r.URL.Host != "storage.googleapis.com":
		return 401, "Invalid Credentials"
	case m.Missing:
		return 404, "The specified bucket does not exist."
	case resource == "" && m.HidesSettings:
		return 403, "Permission denied"
	case resource == "":
		fmt.Fprintf(w, `{"lifecycle":{"rule":[%s]},"softDeletePolicy":{"retentionDurationSeconds":"%d"}}`, m.rules, m.SoftDeleteDays*86400)
	case resource == "/o":
		page, next := m.Page(query.Get("prefix"), query.Get("startOffset"), query.Get("pageToken"), query.Get("versions") == "true")
		var items []any
		for _, g := range page {
			items = append(items, describe(g))
		}
		json.NewEncoder(w).Encode(map[string]any{"kind": "storage#objects", "items": items, "nextPageToken": next})
	case resource == "/upload/storage/v1/b/box/o":
		return m.upload(w, r, body)
	case found == nil:
		return 404, "No such object: box/" + key
	case query.Get("alt") == "media":
		w.Header().Set("X-Goog-Generation", found.ID)
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(found.Data))
	case r.Method == http.MethodGet:
		json.NewEncoder(w).Encode(describe(found))
	case m.Locked:
		return 403, "Object is under active Temporary hold and cannot be deleted."
	case m.limited(key):
		return 429, tooOften
	default:
		m.Remove(key, query.Get("generation"))
	}
	return 0, ""
}

func (m *mock) upload(w http.ResponseWriter, r *http.Request, body []byte) (int, string) {
	s := &session{query: r.URL.Query()}
	switch s.query.Get("uploadType") {
	case "resumable":
		json.Unmarshal(body, s)
		id := strconv.Itoa(len(m.sessions))
		m.sessions[id] = s
		w.Header().Set("Location", "https://other.example/?upload_id="+id)
		return 0, ""
	case "multipart":
		_, parameters, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
		parts := multipart.NewReader(bytes.NewReader(body), parameters["boundary"])
		part, _ := parts.NextPart()
		json.NewDecoder(part).Decode(s)
		part, _ = parts.NextPart()
		s.data, _ = io.ReadAll(part)
	default:
		if s = m.sessions[s.query.Get("upload_id")]; s == nil {
			return 410, "Gone"
		}
		var first, last, size int
		if _, err := fmt.Sscanf(r.Header.Get("Content-Range"), "bytes %d-%d/%d", &first, &last, &size); err != nil {
			fmt.Sscanf(r.Header.Get("Content-Range"), "bytes */%d", &size)
		} else if first != len(s.data) || last != first+len(body)-1 {
			return 400, "Invalid range"
		}
		if s.data = append(s.data, body[:min(len(body), 256<<10)]...); len(s.data) < size { // it keeps a part of a chunk
			if len(s.data) > 0 {
				w.Header().Set("Range", fmt.Sprint("bytes=0-", len(s.data)-1))
			}
			return 308, ""
		}
	}
	switch {
	case s.done:
	case s.CRC32C != base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc32.Checksum(s.data, objectstore.Castagnoli))):
		return 400, "Provided CRC32C doesn't match calculated CRC32C."
	case m.limited(s.Name):
		return 429, tooOften
	case s.query.Get("ifGenerationMatch") == "0" && m.Find(s.Name, "") != nil:
		return 412, "Precondition Failed"
	default:
		s.done = true
		m.Add(objectstoretest.Generation{Key: s.Name, Data: s.data, Class: s.StorageClass, Encryption: s.query.Get("kmsKeyName")})
	}
	json.NewEncoder(w).Encode(describe(m.Find(s.Name, "")))
	return 0, ""
}
