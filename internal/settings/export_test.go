package settings

import (
	"strings"
	"testing"
	"time"
)

func TestTableNames(t *testing.T) {
	for name, valid := range map[string]bool{
		"": true, "web.flights_2": true, " a.b ": true, "a." + strings.Repeat("b", 255): true,
		"flights": false, "web.Events": false, "a.b.c": false, "a.": false, ".a": false, "a/b.c": false, "a.b-c": false,
		"a.é": false, "a." + strings.Repeat("b", 256): false,
	} {
		if err := CheckTopic(map[string]string{ExportTable: name}); (err == nil) != valid {
			t.Errorf("%q: %v", name, err)
		}
	}
}

func TestATableHasDefaultsAndNeedsAName(t *testing.T) {
	if got := ExportOf(map[string]string{ExportTable: " a.b"}); got != (Export{"a.b", "raw", "append", "", time.Minute, ""}) {
		t.Errorf("with only a name: %+v", got)
	}
	if got := ExportOf(map[string]string{ExportMode: "upsert"}); got != (Export{}) {
		t.Errorf("without a name: %+v", got)
	}
}

func TestSeveralNodesNeedASharedWarehouse(t *testing.T) {
	export := ExportOf(map[string]string{ExportTable: "a.b"})
	if alone, several := export.Check(NoBroker, 1), export.Check(NoBroker, 3); alone != nil || several == nil {
		t.Errorf("one node: %v; three: %v", alone, several)
	}
	for _, set := range []string{"firn.object.store", ExportWarehouse, ExportCatalog} {
		if err := export.Check(func(name string) (string, bool) { return "x", name == set }, 3); err != nil {
			t.Errorf("with %s: %v", set, err)
		}
	}
}

func TestWarehouseAndCatalogTakeNoCredentials(t *testing.T) {
	for value, valid := range map[string]bool{
		"s3://b/p?region=r": true, "file:///lake": true, "lake": false, "file://lake/x": false, "s3://a:hush@b": false,
	} {
		if _, err := ParseWarehouse(value); (err == nil) != valid {
			t.Errorf("warehouse %s: %v", value, err)
		}
	}
	for value, valid := range map[string]bool{"https://c": true, "/etc/c@1": true, "thrift://c": false, "http://a:hush@c": false} {
		if _, err := ParseCatalog(value); (err == nil) != valid {
			t.Errorf("catalog %s: %v", value, err)
		}
	}
}

func TestExportOptionsAreAcceptedAsTopicSettings(t *testing.T) {
	for _, list := range []string{
		"partition.by=day", "mode=upsert", "partition.by=day(at)", "mode=upsert partition.by=day", "bytes=binary",
	} {
		overrides := map[string]string{}
		for item := range strings.FieldsSeq(list) {
			name, value, _ := strings.Cut(item, "=")
			overrides["firn.export."+name] = value
		}
		if err := CheckTopic(overrides); err != nil {
			t.Errorf("%s: %v", list, err)
		}
	}
}
