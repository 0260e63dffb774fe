package azure

import (
	"bytes"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestConformanceAndFaults(t *testing.T) {
	useWorkloadIdentity(t)
	objectstoretest.RunCloud(t, func() *objectstoretest.Cloud { return &newMock().Cloud })
}

func TestURLMistakesAreExplained(t *testing.T) {
	useWorkloadIdentity(t)
	synctest.Test(t, func(t *testing.T) {
		for location, want := range map[string]string{
			"azure://box":                                                    "requires account=",
			"azure://Box?account=test":                                       "lower-case",
			"azure://box?account=test&sig=topsecret":                         "AZURE_STORAGE_KEY",
			"azure://box?account=test&storage_class=Archive":                 "Cold, Cool, Hot",
			"azure://box?account=test&encryption_scope=":                     "name of a scope",
			"azure://box?account=test&endpoint=https://a.example/?topsecret": "must be https://HOST",
			"azure://box?account=test&endpoint=https://a.example":            "tokens are sent only",
		} {
			m := newMock()
			m.URL = location
			m.WantRejected(t, want)
			if m.authorization != "" {
				t.Errorf("%s has received credentials", location)
			}
		}
	})
}

func TestClassAndEncryptionApplyToBothKindsOfUpload(t *testing.T) {
	useWorkloadIdentity(t)
	m := newMock()
	m.URL += "&storage_class=COOL&encryption_scope=own"
	store := m.Open(t)
	for _, size := range []int64{1, 1 << 20} {
		for days, want := range map[int]string{29: "", 30: "Cool"} {
			var sent atomic.Int64
			options := objectstore.PutOptions{Segment: true, Lifetime: time.Duration(days) * 24 * time.Hour, Sent: func(n int64) { sent.Add(n) }}
			if err := store.Put(t.Context(), "key", bytes.NewReader(make([]byte, size)), size, options); err != nil {
				t.Fatal(err)
			}
			if g := m.Find("p/key", ""); g.Class != want || g.Encryption != "own" || sent.Load() != size {
				t.Errorf("%d bytes for %d days: class %q, encryption %q, %d bytes sent", size, days, g.Class, g.Encryption, sent.Load())
			}
		}
	}
	m.Intercept = func(_ http.ResponseWriter, r *http.Request, serve func()) bool {
		r.Header.Del(scopeHeader)
		serve()
		return true
	}
	m.WantRejected(t, "the store ignores")
}

func TestUploadRestartsIfItsPartsAreDiscarded(t *testing.T) {
	useWorkloadIdentity(t)
	m := newMock()
	store, requests, text := m.Open(t), 0, strings.Repeat("0123456789", 100_000)
	m.Intercept = func(_ http.ResponseWriter, _ *http.Request, serve func()) bool {
		requests++
		if requests == 3 {
			clear(m.blocks)
		}
		serve()
		return true
	}
	objectstoretest.PutText(t, store, "key", text)
	if objectstoretest.ReadText(t, store, "key") != text {
		t.Error("the object differs")
	}
}

func TestCredentialsComeFromTheVariablesOfTheAccount(t *testing.T) {
	for _, c := range []struct{ variables, sent, rejected string }{
		{"KEY=ZHVtbXk=", "SharedKey", ""},
		{"KEY=ZHVtbXk= ACCOUNT=other", "Bearer", ""},
		{"SAS_TOKEN=?sv=1&sig=a%2Bb ACCOUNT=test", "a+b", ""},
		{"CONNECTION_STRING=AccountName=test;AccountKey=ZHVtbXk=;EndpointSuffix=core.windows.net", "SharedKey", ""},
		{"CONNECTION_STRING=BlobEndpoint=https://test.blob.core.windows.net/;SharedAccessSignature=sig=abc", "abc", ""},
		{"CONNECTION_STRING=AccountName=other;AccountKey=ZHVtbXk=", "Bearer", ""},
		{"CONNECTION_STRING=AccountName=test;AccountKey=topsecret;BlobEndpoint=http://a.example", "", "another endpoint"},
		{"CONNECTION_STRING=topsecret", "", "neither AccountKey"},
		{"SAS_TOKEN=sv=1&\x01sig=topsecret", "", "signature contains a line break or another control character"},
		{"KEY=topsecret!", "", "not valid base64"},
	} {
		useWorkloadIdentity(t)
		for variable := range strings.FieldsSeq(c.variables) {
			name, value, _ := strings.Cut(variable, "=")
			t.Setenv("AZURE_STORAGE_"+name, value)
		}
		synctest.Test(t, func(t *testing.T) {
			m := newMock()
			if c.rejected != "" {
				m.WantRejected(t, c.rejected)
				return
			}
			m.Open(t)
			if !strings.HasPrefix(m.authorization, c.sent) {
				t.Errorf("%s: sent %s", c.variables, m.authorization)
			}
		})
	}
}

func TestHierarchicalNamespaceIsOnlyForTables(t *testing.T) {
	useWorkloadIdentity(t)
	objectstoretest.Run(t, func(t *testing.T) objectstore.Bucket {
		m := newMock()
		m.hierarchical = true
		m.WantRejected(t, "hierarchical namespace")
		store, err := objectstore.OpenAsGuest(t.Context(), m.Connect, "abfss://box@test.dfs.core.windows.net/p", "_firn", m.Dependencies())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { store.Close() })
		return store
	})
}

func TestSnapshotsAreDeletedByAPurgeAndWithTheirBlob(t *testing.T) {
	useWorkloadIdentity(t)
	m := newMock()
	store := m.Open(t)
	objectstoretest.PutText(t, store, "key", "text")
	m.snapshots["p/key"] = true
	if purged, err := objectstore.Purge(t.Context(), store, "", nil); purged != 1 || err != nil || m.Find("p/key", "") == nil {
		t.Errorf("purged %d: %v", purged, err)
	}
	m.snapshots["p/key"] = true
	if err := store.Delete(t.Context(), "key"); err != nil || m.Find("p/key", "") != nil {
		t.Errorf("the blob is not deleted: %v", err)
	}
}

func TestArchivedBlobIsReported(t *testing.T) {
	useWorkloadIdentity(t)
	m := newMock()
	m.Add(objectstoretest.Generation{Key: "p/key", Data: []byte("x"), Class: "Archive"})
	if _, err := m.Open(t).Get(t.Context(), "key", 0, make([]byte, 1)); !errors.Is(err, objectstore.ErrArchived) {
		t.Error(err)
	}
	store, archived := m.Open(t), false
	err := store.List(t.Context(), "key", "", func(info objectstore.ObjectInfo) (err error) {
		archived, err = objectstore.Archived(t.Context(), store, info)
		return err
	})
	if !archived || err != nil {
		t.Errorf("the listed blob counts as archived: %t, %v", archived, err)
	}
}

func TestAuthenticationErrorHasItsDetail(t *testing.T) {
	useWorkloadIdentity(t)
	t.Setenv("AZURE_STORAGE_SAS_TOKEN", "sig=topsecret")
	m := newMock()
	m.Serve = func(w http.ResponseWriter, _ *http.Request, _ []byte) {
		http.Error(w, "<Error><Code>AuthenticationFailed</Code><Message>Server failed to authenticate the request.</Message>"+
			"<AuthenticationErrorDetail>Signature not valid in the specified time frame</AuthenticationErrorDetail></Error>",
			http.StatusForbidden)
	}
	m.WantRejected(t, "time frame")
}

func TestCredentialsOfTheAccountAreUsedBesideTheConnectionStringOfAnEmulator(t *testing.T) {
	useWorkloadIdentity(t)
	t.Setenv("AZURE_STORAGE_CONNECTION_STRING", "UseDevelopmentStorage=true") // the account devstoreaccount1
	t.Setenv("AZURE_STORAGE_KEY", "ZHVtbXk=")
	synctest.Test(t, func(t *testing.T) { newMock().Open(t) })
}

func TestNamesThatEndInADotAreRejected(t *testing.T) {
	useWorkloadIdentity(t)
	m := newMock()
	store := m.Open(t)
	for _, key := range []string{"a.", "a./b"} {
		if err := store.Put(t.Context(), key, strings.NewReader("x"), 1, objectstore.PutOptions{}); !errors.Is(err, objectstore.ErrInvalidKey) {
			t.Errorf("%s: %v", key, err)
		}
	}
	m.URL = "azure://box/p.?account=test"
	m.WantRejected(t, "ends in a dot")
}

func TestClassThatAzureRejectsWithAnEncryptionScopeFailsTheProbe(t *testing.T) {
	useWorkloadIdentity(t)
	m := newMock()
	m.URL += "&storage_class=Cool&encryption_scope=own"
	m.Intercept = func(w http.ResponseWriter, r *http.Request, serve func()) bool {
		if r.Header.Get(tierHeader) != "" && r.Header.Get(scopeHeader) != "" {
			w.WriteHeader(http.StatusBadRequest)
		} else {
			serve()
		}
		return true
	}
	m.WantRejected(t, "remove the parameter")
}

func TestClassOfShortLivedObjectsAvoidsAColdDefault(t *testing.T) {
	useWorkloadIdentity(t)
	objectstoretest.RunColdDefault(t, &newMock().Cloud, "Hot", "Cold")
}

func TestClassThatCannotBeAvoidedIsCountedForTheBill(t *testing.T) {
	useWorkloadIdentity(t)
	const day = 24 * time.Hour
	for rejectsTiers, wantDays := range map[bool]float64{false: 0, true: 30 + 20} {
		m := newMock()
		m.DefaultClass = "Cool"
		m.Intercept = func(w http.ResponseWriter, r *http.Request, serve func()) bool {
			if rejectsTiers && r.Header.Get(tierHeader) != "" {
				w.WriteHeader(http.StatusBadRequest)
			} else {
				serve()
			}
			return true
		}
		deps := m.Dependencies()
		store, err := objectstore.Open(t.Context(), m.Connect, m.URL, deps)
		if err != nil || strings.Contains(m.Log.String(), "the store rejects Hot") != rejectsTiers {
			t.Fatalf("%v, logged:\n%s", err, &m.Log)
		}
		metrics, _ := objectstore.NewMetrics(deps.Registerer)
		before := metrics.BilledAfterDeletion()
		for _, options := range []objectstore.PutOptions{{}, {Segment: true, Lifetime: 10 * day}, {Segment: true, Lifetime: 40 * day}} {
			if err := store.Put(t.Context(), "key", strings.NewReader("ab"), 2, options); err != nil {
				t.Fatal(err)
			}
		}
		if got := (metrics.BilledAfterDeletion() - before) / day.Seconds(); got != 2*wantDays {
			t.Errorf("rejects tiers: %t: %g byte-days, want %g", rejectsTiers, got, 2*wantDays)
		}
		store.Close()
	}
}

func TestCredentialsComeFromTheCloudOfTheAccount(t *testing.T) {
	useWorkloadIdentity(t)
	for _, c := range []struct{ domain, variable, want string }{
		{"windows.net", "", "login.microsoftonline.com"},
		{"usgovcloudapi.net", "", "login.microsoftonline.us"},
		{"chinacloudapi.cn", "", "login.chinacloudapi.cn"},
		{"usgovcloudapi.net", "https://login.microsoftonline.com/", "login.microsoftonline.com"},
	} {
		t.Setenv("AZURE_AUTHORITY_HOST", c.variable)
		m, asked := newMock(), ""
		m.URL += "&endpoint=https://test.blob.core." + c.domain
		m.Intercept = func(_ http.ResponseWriter, r *http.Request, serve func()) bool {
			if r.URL.Path == "/tenant/token" {
				asked = r.URL.Host
			}
			serve()
			return true
		}
		m.Open(t)
		if asked != c.want {
			t.Errorf("%+v: the token came from %s", c, asked)
		}
		if c.variable != "" {
			m.Serve = func(w http.ResponseWriter, _ *http.Request, _ []byte) { w.WriteHeader(http.StatusBadRequest) }
			synctest.Test(t, func(t *testing.T) { m.WantRejected(t, "AZURE_AUTHORITY_HOST is") })
		}
	}
}

func TestCredentialsMayEndInALineBreak(t *testing.T) {
	for name, value := range map[string]string{"KEY": "ZHVtbXk=", "SAS_TOKEN": "sig=abc", "CONNECTION_STRING": "AccountName=test;AccountKey=ZHVtbXk="} {
		useWorkloadIdentity(t)
		t.Setenv("AZURE_STORAGE_ACCOUNT", "test\n")
		t.Setenv("AZURE_STORAGE_"+name, value+"\r\n")
		m := newMock()
		m.Open(t)
		if strings.HasPrefix(m.authorization, "Bearer") {
			t.Errorf("%s was ignored", name)
		}
	}
}

func TestTablesInAFlatAccountWithSoftDeleteGetAWarning(t *testing.T) {
	useWorkloadIdentity(t)
	for _, c := range []struct {
		hierarchical bool
		days         int
		want         bool
	}{{false, 7, true}, {false, 0, false}, {true, 7, false}} {
		m := newMock()
		m.hierarchical, m.SoftDeleteDays = c.hierarchical, c.days
		store, err := objectstore.OpenAsGuest(t.Context(), m.Connect, m.URL, "_firn", m.Dependencies())
		if err != nil || strings.Contains(m.Log.String(), "EndpointUnsupportedAccountFeatures") != c.want {
			t.Fatalf("%+v: %v, logged:\n%s", c, err, &m.Log)
		}
		store.Close()
	}
}
