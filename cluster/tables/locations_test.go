package tables

import (
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

func TestATableTakesTheRecordedOnesPlaceOnlyInItsHomeOrWithPermission(t *testing.T) {
	type location = settings.TableLocation
	inCatalog := location{Table: "a.b", UUID: "1", Catalog: "http://one?warehouse=w"}
	inDirectory := location{Table: "a.b", UUID: "1", Warehouse: "s3://b/lake?endpoint=http://one"}
	const elsewhere = "another warehouse or catalog"
	for name, c := range map[string]struct {
		known, found location
		former, want string
	}{
		"dropped from its catalog":   {known: inCatalog, found: location{Catalog: inCatalog.Catalog}},
		"a catalog's new URL":        {known: inCatalog, found: location{Catalog: "http://two", UUID: "1"}},
		"another catalog":            {known: inCatalog, found: location{Catalog: "http://two"}, want: elsewhere},
		"another catalog's table":    {known: inCatalog, found: location{Catalog: "http://two", UUID: "2"}, want: elsewhere},
		"no catalog any more":        {known: inCatalog, found: location{Warehouse: inDirectory.Warehouse}, want: elsewhere},
		"a first catalog":            {known: inDirectory, found: location{Catalog: "http://one"}, want: elsewhere},
		"deleted from its directory": {known: inDirectory, found: location{Warehouse: inDirectory.Warehouse + "&sse=kms"}},
		"a server's new name":        {known: inDirectory, found: location{Warehouse: "s3://b/lake", UUID: "1"}},
		"another server":             {known: inDirectory, found: location{Warehouse: "s3://b/lake"}, want: elsewhere},
		"deleted from a former warehouse": {
			inDirectory, location{Warehouse: inDirectory.Warehouse}, inDirectory.Warehouse, "was not found",
		},
	} {
		err := checkLocation(c.known, c.found, Table{FormerWarehouse: c.former}, false)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
		if err := checkLocation(c.known, c.found, Table{}, true); err != nil {
			t.Errorf("%s, with permission: %v", name, err)
		}
	}
}

// A clone of a cluster's disks has the cluster's id, and its copy of the object store may have the same name.
func TestOnlyTheLastWriterFollowsATableToAFormerWarehouse(t *testing.T) {
	const store, lake, directory = "s3://firn?endpoint=http://live", "s3://lake?endpoint=http://live", "file:///store"
	for name, c := range map[string]struct {
		wrote, has, warehouse string
		follows               bool
	}{
		"the same store":            {store, store + "&sse=kms", lake, true},
		"another bucket":            {store, "s3://copy?endpoint=http://live", lake, false},
		"another server":            {store, "s3://firn?endpoint=http://staging", lake, false},
		"perhaps another machine":   {directory, directory, lake, false},
		"a table on the same disks": {directory, directory, directory + "/lake", true},
	} {
		img := &image.Image{}
		recorded := settings.TableLocations{
			{Table: "a.b", UUID: "1", Warehouse: c.warehouse, Writer: Config{Store: c.wrote}.writer(img)},
		}
		topic := image.TopicInfo{Configs: map[string]string{settings.ExportLocations: recorded.Encode()}}
		got := Config{Store: c.has, Warehouse: "s3://own"}.formerWarehouse(img, topic, "a.b")
		if (got == c.warehouse) != c.follows {
			t.Errorf("%s: the former warehouse is %q", name, got)
		}
	}
}

// Release 0.7 stored the URLs of warehouses and attachments as they were written, and ignored a fragment.
func TestStoredURLsWithAFragmentKeepTheirPlace(t *testing.T) {
	const lake = "s3://lake/a?endpoint=http://live"
	config, source := Config{Store: "s3://firn", Warehouse: lake}, kafka.UUID{1}
	img := image.Empty().WithAttachment(&image.Attachment{Cluster: source, URL: "s3://source#eu"})
	known := settings.TableLocation{Table: "a.b", UUID: "1", Warehouse: lake + "#b", Writer: config.writer(img)}
	img = img.WithTopic(&image.Topic{
		ID: kafka.TopicID{2}, Name: "t", Source: source, Partitions: []*image.Partition{{Leader: 1}},
		Configs: map[string]string{
			settings.ExportTable: known.Table, settings.ExportLocations: settings.TableLocations{known}.Encode(),
		},
	})
	for warehouse, former := range map[string]string{lake: "", "s3://other": lake} {
		config.Warehouse = warehouse
		if got := assigned(img, 1, config)[0]; got.FormerWarehouse != former || got.SourceStore != "s3://source" {
			t.Errorf("with %s, the former warehouse is %q and the source %q", warehouse, got.FormerWarehouse, got.SourceStore)
		}
	}
	if err := checkLocation(known, settings.TableLocation{Warehouse: lake}, Table{}, false); err != nil {
		t.Errorf("a deleted table cannot start again in its warehouse: %v", err)
	}
}
