package catalog

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firnlog/firn/table/catalog/catalogtest"
	"github.com/firnlog/firn/table/iceberg"
)

func TestPropertiesOfATableDoNotRedirectAConfiguredToken(t *testing.T) {
	for warehouse, names := range map[string][2]string{
		"gs://lake":                              {"gcs.oauth2.token", "gcs.service.host"},
		"abfss://lake@acme.dfs.core.windows.net": {"adls.token", "adls.connection-string.acme"},
	} {
		s := newSite(t)
		own := s.serve(func(http.ResponseWriter, *http.Request) {})
		other := s.serve(func(_ http.ResponseWriter, r *http.Request) {
			if strings.Contains(r.Header.Get("Authorization"), "topsecret") {
				t.Errorf("the user's %s was sent to an endpoint that the catalog chose", names[0])
			}
		})
		s.catalog = catalogtest.New(warehouse)
		s.catalog.Access = func() map[string]any { return map[string]any{"config": config{names[1]: other}} }
		file := filepath.Join(t.TempDir(), "catalog.properties")
		if err := os.WriteFile(file, fmt.Appendf(nil, "uri=%s\n%s=topsecret\n%s=%s\n", s.url, names[0], names[1], own), 0o600); err != nil {
			t.Fatal(err)
		}
		// Rejecting the table is as good as using the user's endpoint.
		if table, err := iceberg.LoadOrCreate(t.Context(), must(s.tryOpen(Options{Catalog: file, Table: "a.b"})), definition()); err == nil {
			_ = table.Storage.Write(t.Context(), "data/a", []byte("a"))
		}
	}
}

const azureTable = "abfss://lake@acme.dfs.core.windows.net/t"

func TestPropertiesOfAnotherAzureAccountAreNotUsed(t *testing.T) {
	for _, prefix := range []string{"adls.account-", "adls.auth.shared-key.account."} {
		if keys := keysOf(config{prefix + "name": "other", prefix + "key": "ZHVtbXk="}, azureTable); keys.Secret != "" {
			t.Errorf("%skey of the account other is used for acme", prefix)
		}
	}
}

// A file with these properties can be shared with other programs.
func TestPropertiesOfAnotherCloudDoNotDisableVendingForS3(t *testing.T) {
	for _, name := range []string{"gcs.oauth2.token", "adls.account-key", "adls.sas-token.acme"} {
		if !(config{"warehouse": "s3://lake", name: "dummy"}).asksForCredentials() {
			t.Errorf("with %s, firn does not ask for credentials", name)
		}
	}
}

func TestPropertiesWithAnAzureKeyNeedTheirOwnLine(t *testing.T) {
	for _, name := range []string{"adls.account-key", "adls.auth.shared-key.account.key", "adls.sas-token.acme.dfs.core.windows.net"} {
		if (config{"warehouse": "lake" + name + "=topsecret"}).checkLineBreaks() == nil {
			t.Errorf("%s would be sent in a URL, as a part of the warehouse", name)
		}
	}
}

func TestPropertiesOfTheUserTakePrecedenceOverAVendedToken(t *testing.T) {
	s := newSite(t)
	endpoint := s.serve(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer own" {
			w.WriteHeader(http.StatusForbidden)
		}
	})
	s.catalog = catalogtest.New("gs://lake")
	s.catalog.Access = func() map[string]any { return map[string]any{"config": config{googleToken: "vended"}} }
	table := must(s.open(googleToken+"=own", "gcs.service.host="+endpoint).Load(t.Context()))
	if err := table.Storage.Write(t.Context(), "data/a", []byte("a")); err != nil {
		t.Error(err)
	}
}

func TestPropertiesWithUnsupportedAzureCredentialsAreRejectedOnlyForAzure(t *testing.T) {
	for _, name := range []string{"adls.connection-string", "adls.client-secret"} {
		for location, want := range map[string]bool{azureTable: true, "s3://lake/t": false} {
			if _, err := new(rest).sourceOf(location, must(parseLocation(location)), config{name: "dummy"}); (err != nil) != want {
				t.Errorf("%s for %s: %v", name, location, err)
			}
		}
	}
}
