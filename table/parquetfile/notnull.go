package parquetfile

import (
	"fmt"

	"github.com/parquet-go/parquet-go"
)

// lowerLevels adjusts the definition levels of a leaf's values for NotNull columns, which are optional in columns.Rows
// but required in the file. It fails if such a column is null.
func (w *Writer) lowerLevels(values []parquet.Value, leaf int) error {
	for i := len(w.notNull) - 1; i >= 0; i-- { // children first, which leaves the levels of their parents as they are
		column := &w.notNull[i]
		if leaf < column.First || leaf >= column.End {
			continue
		}
		for at, value := range values {
			switch level := value.DefinitionLevel(); {
			case level == int(column.Definition)-1:
				return fmt.Errorf("a row has no value for the required column %s: make that column optional", column.Path)
			case level >= int(column.Definition):
				values[at] = value.Level(value.RepetitionLevel(), level-1, leaf)
			}
		}
	}
	return nil
}
