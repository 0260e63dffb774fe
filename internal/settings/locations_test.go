package settings

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestTableLocationsKeepTheirFormat(t *testing.T) {
	golden, err := os.ReadFile("testdata/locations-v1.golden")
	if err != nil {
		t.Fatal(err)
	}
	text := strings.TrimSpace(string(golden))
	list := LocationsOf(map[string]string{ExportLocations: text})
	if got := list.Encode(); got != text {
		t.Errorf("got %s", got)
	}
	want := []string{
		"the former tables whose locations are no longer recorded",
		"the former table web.t at s3://first/web/t, if it exists",
		"the former table web.t at s3://second/t-1 in the catalog https://catalog?warehouse=w",
	}
	if got := list.Former("web.t"); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestTableLocationsShowThatOldOnesWereDropped(t *testing.T) {
	var list TableLocations
	for i := range maxLocations + 2 {
		list = append(list, TableLocation{Table: "a.b", UUID: fmt.Sprint(i)})
		list = LocationsOf(map[string]string{ExportLocations: list.Encode()})
	}
	current, _ := list.Current("a.b")
	if len(list) != maxLocations || list[0] != (TableLocation{}) || current.UUID != fmt.Sprint(maxLocations+1) {
		t.Errorf("got %v", list)
	}
}

func TestTableLocationsAreNotDescribed(t *testing.T) {
	for _, entry := range DescribeTopic(map[string]string{ExportLocations: "[]"}, BrokerLayers{}) {
		if entry.Name == ExportLocations {
			t.Error("a tool that mirrors topic settings would copy them")
		}
	}
}
