package catalog

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/firnlog/firn/table/catalog/catalogtest"
	"github.com/firnlog/firn/table/iceberg"
)

// prohibit makes the catalog reject requests that contain one of the properties, and name only the first.
func (s *site) prohibit(names ...string) {
	s.on(func(w http.ResponseWriter, r *http.Request) bool {
		body := must(io.ReadAll(r.Body))
		r.Body = io.NopCloser(bytes.NewReader(body))
		for _, name := range names {
			if bytes.Contains(body, []byte(name)) {
				catalogtest.Respond(w, http.StatusBadRequest, "Table properties contain prohibited keys: "+name)
				return true
			}
		}
		return false
	})
}

func TestVendorsGetNoOptionalPropertyThatTheyReject(t *testing.T) {
	for want, names := range [][]string{
		{iceberg.PropertyPreviousVersions, iceberg.PropertyDeleteVersions}, {iceberg.PropertyPreviousVersions}, {},
	} {
		s := newSite(t)
		s.prohibit(names...)
		handle := s.open()
		if got := must(handle.Load(t.Context())).Properties; len(got) != want || handle.Catalog.(*rest).cannotVend.Load() {
			t.Errorf("without %s: got %v, or firn no longer asks for credentials", names, got)
		}
	}
}

func TestVendorsThatRejectANeededPropertyGetNoTable(t *testing.T) {
	s, needed := newSite(t), definition()
	s.prohibit("firn.topic")
	needed.Properties = map[string]string{"firn.topic": "t"}
	_, err := must(s.tryOpen(Options{Catalog: s.url, Table: "web.flights"})).Create(t.Context(), needed)
	if err == nil || !strings.HasSuffix(err.Error(), "prohibited keys: firn.topic") {
		t.Error(err)
	}
}

func TestVendorsPropertiesFromGooglesGuideAreAccepted(t *testing.T) {
	c := must(loadConfig(newSite(t).properties("type=rest", "uri=https://biglake.googleapis.com/iceberg/v1/restcatalog",
		"warehouse=gs://lake", "header.x-goog-user-project=acme", "io-impl=org.apache.iceberg.gcp.gcs.GCSFileIO",
		"rest.auth.type=org.apache.iceberg.gcp.auth.GoogleAuthManager", "rest-metrics-reporting-enabled=false")))
	client := must(newClient(t.Context(), c)) // it sends no request
	if !client.tokens.google || client.headers.Get("X-Goog-User-Project") != "acme" || !c.isBigLake() {
		t.Errorf("%+v", client)
	}
}

func TestVendorsLimitsApplyOnlyToTheirOwnCatalogs(t *testing.T) {
	for property, want := range map[string]struct {
		bytes int
		ascii bool
	}{
		"warehouse=bl://projects/acme/catalogs/lake": {bigLakeMetadataBytes, true}, "rest.signing-name=glue": {0, true},
		"warehouse=gs://lake": {0, false},
	} {
		handle := newSite(t).open(property)
		if table := must(handle.Load(t.Context())); table.MaxMetadataBytes != want.bytes || handle.ASCIINames != want.ascii {
			t.Errorf("%s: a limit of %d bytes, and ASCII names: %v", property, table.MaxMetadataBytes, handle.ASCIINames)
		}
	}
}

func TestVendorsSizeLimitIsNamedWhenACommitFails(t *testing.T) {
	s := newSite(t)
	handle := s.open("warehouse=bl://projects/acme/catalogs/lake")
	small := must(handle.Load(t.Context()))
	large := must(iceberg.WithProperties(t.Context(), handle, small, map[string]string{"c": strings.Repeat("c", 990_000)}))
	s.prohibit("identifier")
	for _, table := range []*iceberg.Table{small, large} {
		_, err := handle.Commit(t.Context(), table, iceberg.Commit{})
		if err == nil || strings.Contains(err.Error(), "BigLake allows") != (table == large) {
			t.Errorf("with %d bytes: %v", table.Size(), err)
		}
	}
}
