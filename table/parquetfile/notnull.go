package parquetfile

import (
	"fmt"

	"github.com/parquet-go/parquet-go"
)

// lowerLevels removes the definition levels of NotNull columns from the values of a leaf: the file has none for them.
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
