package settings

import (
	"encoding/json"
	"slices"
)

// ExportLocations is the topic setting in which the cluster records where the topic's tables are. ExportRelocate lets
// the current table start again in another warehouse or catalog.
const (
	ExportLocations = Prefix + "export.locations"
	ExportRelocate  = Prefix + "export.relocate"
)

// maxLocations limits the tables that are recorded for a topic, because each is named in every erasure's receipt.
const maxLocations = 100

func locationRows() []row {
	return []row{
		{ExportLocations, String, "", ClusterWide, nil, Acts,
			"Where the topic's current and former tables are. Only the cluster sets it."},
		{ExportRelocate, Boolean, "false", ClusterWide, nil, Acts,
			"Whether the table starts again, from the records that the topic still has, if the brokers have another " +
				"warehouse or catalog. The cluster removes the setting once it has done so."},
	}
}

// IsClusterState reports whether name is a topic setting in which the cluster stores state. Clients do not see these.
func IsClusterState(name string) bool { return IsRegistryState(name) || name == ExportLocations }

// CheckLocationsClient rejects a client's change of ExportLocations.
func CheckLocationsClient(before, after map[string]string) error {
	if before[ExportLocations] != after[ExportLocations] {
		return invalid("%s is set by the cluster; to move the table, set %s=true", ExportLocations, ExportRelocate)
	}
	return nil
}

// Relocates reports whether a topic's overrides let its table start again in another warehouse or catalog.
func Relocates(overrides map[string]string) bool { return isTrue(overrides[ExportRelocate]) }

// TableLocation describes a table that the cluster has written a topic to. It holds no credentials. The zero value
// stands for tables that are no longer recorded.
type TableLocation struct {
	Table    string `json:"table,omitempty"` // NAMESPACE.TABLE
	Location string `json:"location,omitempty"`
	// UUID is the table's id. It is empty if the table may have been written before locations were recorded.
	UUID string `json:"uuid,omitempty"`
	// Catalog is the URL of the table's catalog. Warehouse is set instead if it has none.
	Catalog   string `json:"catalog,omitempty"`
	Warehouse string `json:"warehouse,omitempty"`
	// Writer identifies the cluster that wrote to the table last, and its object store.
	Writer string `json:"writer,omitempty"`
	// ReusesOffsets is true if the table may have several rows at one offset.
	ReusesOffsets bool `json:"reuses_offsets,omitempty"`
}

// String describes the table for a message.
func (l TableLocation) String() string {
	text := "table " + l.Table + " at " + l.Location
	switch {
	case l.Table == "":
		return "tables whose locations are no longer recorded"
	case l.UUID == "":
		return text + ", if it exists"
	case l.Catalog != "":
		return text + " in the catalog " + l.Catalog
	}
	return text
}

// TableLocations lists a topic's tables, oldest first. Its JSON is the value of ExportLocations. The metadata state
// machine depends on it, so Former must never change its result for a stored value.
type TableLocations []TableLocation

// LocationsOf returns the tables that a topic's overrides record.
func LocationsOf(overrides map[string]string) (list TableLocations) {
	if text := overrides[ExportLocations]; text != "" && json.Unmarshal([]byte(text), &list) != nil {
		return TableLocations{{}} // a corrupt list must not look like an empty one
	}
	return list
}

// Current returns the newest table with a name.
func (list TableLocations) Current(table string) (TableLocation, bool) {
	for _, l := range slices.Backward(list) {
		if l.Table == table && l.UUID != "" {
			return l, true
		}
	}
	return TableLocation{}, false
}

// Former describes all tables but the newest one with the given name, which may be empty.
func (list TableLocations) Former(table string) (texts []string) {
	current, found := list.Current(table)
	for _, l := range list {
		if !found || l != current {
			texts = append(texts, "the former "+l.String())
		}
	}
	return texts
}

// Encode returns the value of ExportLocations. Beyond maxLocations, one zero entry replaces the oldest ones.
func (list TableLocations) Encode() string {
	if len(list) > maxLocations {
		list = append(TableLocations{{}}, list[len(list)-maxLocations+1:]...)
	}
	text, _ := json.Marshal(list) // it cannot fail
	return string(text)
}
