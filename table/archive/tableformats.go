package archive

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// The table formats, and the subdirectories by which their tables are recognized.
const (
	delta, deltaDirectory     = "Delta Lake", "_delta_log"
	hudi, hudiDirectory       = "Apache Hudi", ".hoodie"
	iceberg, icebergDirectory = "Apache Iceberg", "metadata"
)

// managedTable is the directory of a Delta Lake, Hudi or Iceberg table. Only the table's metadata determines which
// files and rows are current: obsolete files remain for a while after a delete, an update or a compaction.
type managedTable struct{ format, directory string }

func (t managedTable) String() string {
	return fmt.Sprintf("%s is a table in %s format, whose files may also contain deleted and outdated rows",
		t.directory, t.format)
}

// checkTables returns an error if a directory or pattern argument matches files of a Delta Lake, Hudi or Iceberg table.
// An explicitly named file only gets a warning, because the user may know that it is current. tableOf returns the zero
// value for a file outside any table.
func checkTables(arg string, files []*File, tableOf func(*File) managedTable) (warning string, err error) {
	for _, file := range files {
		if !mayBeInTable(file) {
			continue
		}
		switch table := tableOf(file); {
		case table.format == "":
		case file.Name == arg:
			return table.String() + "; the named files are imported in full", nil
		default:
			return "", fmt.Errorf("%s. Read the table with DuckDB or Spark, write its rows to a Parquet file, and "+
				"import that", table)
		}
	}
	return "", nil
}

// mayBeInTable reports whether a file has the name of a table's data or metadata file.
func mayBeInTable(file *File) bool {
	return slices.Contains([]string{".parquet", ".orc", ".avro"}, filepath.Ext(file.Name)) || isIcebergMetadata(file.Name)
}

func isIcebergMetadata(name string) bool {
	return strings.HasSuffix(strings.TrimSuffix(name, ".gz"), ".metadata.json")
}

// managedTables caches the table that each local directory belongs to. A directory outside any table maps to the zero
// value.
type managedTables map[string]managedTable

func (m managedTables) around(directory string) managedTable {
	table, known := m[directory]
	if known {
		return table
	}
	if format := tableFormat(directory); format != "" {
		table = managedTable{format, directory}
	} else if parent := filepath.Dir(directory); parent != directory {
		table = m.around(parent)
	}
	m[directory] = table
	return table
}

// tableFormat returns the format of the table rooted at directory, or "" if directory is not the root of a table.
func tableFormat(directory string) string {
	has := func(name string) bool {
		info, err := os.Stat(filepath.Join(directory, name))
		return err == nil && info.IsDir()
	}
	// Ignore the error: most directories have no metadata subdirectory.
	metadata, _ := os.ReadDir(filepath.Join(directory, icebergDirectory))
	switch {
	case has(deltaDirectory):
		return delta
	case has(hudiDirectory):
		return hudi
	case slices.ContainsFunc(metadata, func(entry os.DirEntry) bool { return isIcebergMetadata(entry.Name()) }):
		return iceberg
	}
	return ""
}
