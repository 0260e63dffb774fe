package importer

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// managedTable is the directory of a Delta Lake, Hudi or Iceberg table. Only the table's metadata determines which
// files and rows are current: obsolete files remain for a while after a delete, an update or a compaction.
type managedTable struct{ format, directory string }

func (t managedTable) String() string {
	return fmt.Sprintf("%s is a table in %s format, whose files may also contain deleted and outdated rows",
		t.directory, t.format)
}

// managedTables caches the table that each directory belongs to. A directory outside any table maps to the zero value.
type managedTables map[string]managedTable

// of returns the table that a data or metadata file belongs to.
func (m managedTables) of(file string) (table managedTable, found bool) {
	if !slices.Contains([]string{".parquet", ".orc", ".avro"}, filepath.Ext(file)) && !isIcebergMetadata(file) {
		return table, false
	}
	if directory, err := filepath.Abs(filepath.Dir(file)); err == nil {
		table = m.around(directory)
	}
	return table, table.format != ""
}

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
	metadata, _ := os.ReadDir(filepath.Join(directory, "metadata"))
	switch {
	case has("_delta_log"):
		return "Delta Lake"
	case has(".hoodie"):
		return "Apache Hudi"
	case slices.ContainsFunc(metadata, func(entry os.DirEntry) bool { return isIcebergMetadata(entry.Name()) }):
		return "Apache Iceberg"
	}
	return ""
}

func isIcebergMetadata(name string) bool {
	return strings.HasSuffix(strings.TrimSuffix(name, ".gz"), ".metadata.json")
}

// check returns an error if a directory or pattern argument matches files of a Delta Lake, Hudi or Iceberg table. An
// explicitly named file only gets a warning, because the user may know that it is current.
func (m managedTables) check(arg string, files []string) (warning string, err error) {
	for _, file := range files {
		switch table, found := m.of(file); {
		case found && file == arg:
			return table.String() + "; the named files are imported in full", nil
		case found:
			return "", fmt.Errorf("%s. Read the table with DuckDB or Spark, write its rows to a Parquet file, and "+
				"import that", table)
		}
	}
	return "", nil
}
