package azure

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/xml"
	"fmt"
	"hash/crc64"
	"io"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// useWorkloadIdentity selects the mock's token service, so that no test reaches the default chain.
func useWorkloadIdentity(t *testing.T) {
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "AZURE_") {
			t.Setenv(name, "")
		}
	}
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("assertion"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AZURE_FEDERATED_TOKEN_FILE", file)
	t.Setenv("AZURE_CLIENT_ID", "client")
	t.Setenv("AZURE_TENANT_ID", "tenant")
}

// mock is the container "box" of the account "test", and Entra ID.
type mock struct {
	objectstoretest.Cloud
	hierarchical  bool
	blocks        map[string][]byte
	snapshots     map[string]bool // by key
	authorization string          // of the last request, with its signature
}

func newMock() *mock {
	m := &mock{blocks: map[string][]byte{}, snapshots: map[string]bool{}}
	m.URL = "azure://box/p?account=test"
	m.Connect = func(ctx context.Context, location storeurl.URL, setup objectstore.Setup) (objectstore.Backend, error) {
		backend, err := Connect(ctx, location, setup)
		if c, ok := backend.(*container); ok {
			c.maxSinglePutBytes, c.blockBytes = 512<<10, 256<<10
		}
		return backend, err
	}
	m.Serve = func(w http.ResponseWriter, r *http.Request, body []byte) {
		if status, code := m.serve(w, r, body); status != 0 {
			w.Header().Set("X-Ms-Error-Code", code)
			w.WriteHeader(status)
		}
	}
	return m
}

func (m *mock) serve(w http.ResponseWriter, r *http.Request, body []byte) (status int, code string) {
	key, query := strings.TrimPrefix(r.URL.Path, "/box/"), r.URL.Query()
	m.authorization = r.Header.Get("Authorization") + query.Get("sig")
	switch found := m.Find(key, query.Get("versionid")); {
	case r.URL.Path == "/tenant/token" && bytes.Contains(body, []byte("client_assertion=assertion")):
		m.IssueToken(w)
	case strings.HasPrefix(r.URL.Host, "login."):
		fmt.Fprintf(w, `{"token_endpoint":"%[1]s/token","authorization_endpoint":"%[1]s/authorize","issuer":"%[1]s/v2.0",
"tenant_discovery_endpoint":"%[1]s/v2.0/.well-known/openid-configuration"}`, "https://"+r.URL.Host+"/tenant")
	case !query.Has("sig") && !strings.HasPrefix(m.authorization, "SharedKey test:") && !m.HasToken(r): // Azurite verifies keys
		return 401, "InvalidAuthenticationInfo"
	case query.Has("sig") && query.Get("api-version") != apiVersion: // an older version lacks startFrom
		return 400, "UnsupportedQueryParameter"
	case query.Get("restype") == "service" && m.HidesSettings:
		return 403, "AuthorizationPermissionMismatch"
	case query.Get("restype") == "service":
		fmt.Fprintf(w, "<StorageServiceProperties><DeleteRetentionPolicy><Enabled>%t</Enabled><Days>%d</Days></DeleteRetentionPolicy></StorageServiceProperties>", m.SoftDeleteDays > 0, m.SoftDeleteDays)
	case m.Missing:
		return 404, "ContainerNotFound"
	case query.Get("comp") == "list":
		m.list(w, query)
	case r.Method == http.MethodPut:
		return m.put(r, key, body)
	case found == nil:
		return 404, "BlobNotFound"
	case r.Method == http.MethodGet && found.Class == "Archive":
		return 409, "BlobArchived"
	case r.Method != http.MethodDelete:
		w.Header().Set(tierHeader, found.Class)
		w.Header().Set(scopeHeader, found.Encryption)
		w.Header().Set("ETag", `"0x`+found.ID+`"`)
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(found.Data))
	case m.Locked:
		return 409, "BlobImmutableDueToLegalHold"
	case query.Get("snapshot") == snapshotTime:
		delete(m.snapshots, key)
	case m.snapshots[key] && r.Header.Get("X-Ms-Delete-Snapshots") != "include":
		return 409, "SnapshotsPresent"
	default:
		m.Remove(key, query.Get("versionid"))
	}
	return 0, ""
}

const snapshotTime = "2026-01-02T03:04:05.0000000Z"

var azureCRC = crc64.MakeTable(0x9A6C9329AC4BC9B5)

func (m *mock) put(r *http.Request, key string, body []byte) (int, string) {
	sum := base64.StdEncoding.EncodeToString(binary.LittleEndian.AppendUint64(nil, crc64.Checksum(body, azureCRC)))
	switch query := r.URL.Query(); {
	case query.Get("comp") == "blocklist":
		var list struct{ Latest []string }
		xml.Unmarshal(body, &list)
		body = nil
		for _, id := range list.Latest {
			if m.blocks[key+id] == nil {
				return 400, "InvalidBlockList"
			}
			body = append(body, m.blocks[key+id]...)
		}
	case r.Header.Get("X-Ms-Content-Crc64") != sum:
		return 400, "Crc64Mismatch"
	case query.Get("comp") == "block":
		m.blocks[key+query.Get("blockid")] = body
		return 201, ""
	case r.Header.Get("If-None-Match") == "*" && m.Find(key, "") != nil:
		return 409, "BlobAlreadyExists"
	}
	m.Add(objectstoretest.Generation{Key: key, Data: body, Class: r.Header.Get(tierHeader), Encryption: r.Header.Get(scopeHeader)})
	return 201, ""
}

func (m *mock) list(w io.Writer, query url.Values) {
	page, next := m.Page(query.Get("prefix"), query.Get("startFrom"), query.Get("marker"), strings.Contains(query.Get("include"), "versions"))
	entry := func(name, fields string, size int, id, kind, class string) {
		fmt.Fprint(w, "<Blob><Name>")
		xml.EscapeText(w, []byte(name))
		fmt.Fprintf(w, "</Name>%s<Properties><Content-Length>%d</Content-Length><Etag>0x%s</Etag>", fields, size, id)
		if m.hierarchical {
			fmt.Fprintf(w, "<ResourceType>%s</ResourceType>", kind)
		}
		fmt.Fprintf(w, "<AccessTier>%s</AccessTier></Properties></Blob>", class)
	}
	if m.hierarchical {
		slices.SortFunc(page, func(a, b *objectstoretest.Generation) int {
			return slices.Compare(strings.Split(a.Key, "/"), strings.Split(b.Key, "/"))
		})
	}
	fmt.Fprint(w, "\ufeff"+xml.Header+"<EnumerationResults><Blobs>")
	for _, g := range page {
		fields := ""
		if m.hierarchical {
			entry(path.Dir(g.Key), "", 0, "0", "directory", "")
		}
		if m.snapshots[g.Key] && strings.Contains(query.Get("include"), "snapshots") {
			entry(g.Key, "<Snapshot>"+snapshotTime+"</Snapshot>", 1, g.ID, "file", g.Class)
		}
		if m.Versioned {
			fields = "<VersionId>" + g.ID + "</VersionId>"
			if g.Current {
				fields += "<IsCurrentVersion>true</IsCurrentVersion>"
			}
		}
		entry(g.Key, fields, len(g.Data), g.ID, "file", g.Class)
	}
	fmt.Fprintf(w, "</Blobs><NextMarker>%s</NextMarker></EnumerationResults>", next)
}
