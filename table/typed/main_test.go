package typed_test

import (
	"bytes"
	"io"
	"testing"

	"github.com/firnlog/firn/table/rowfile"
	"github.com/firnlog/firn/table/typed"
)

// TestMain gives the package's own tests a reader of Parquet. They cannot import rowfile, which imports the package.
func TestMain(m *testing.M) {
	typed.ReadParquet = func(file []byte, visit func(row []byte) error) error {
		reader, err := rowfile.Open(bytes.NewReader(file), rowfile.Options{})
		if err != nil {
			return err
		}
		defer reader.Close()
		for piece := new(rowfile.Piece); err == nil; {
			if err = reader.Next(piece); err == io.EOF {
				return nil
			} else if err != nil {
				return err
			}
			err = reader.Decode(piece, func(row *rowfile.Row) error {
				if row.Err != nil {
					return row.Err
				}
				return visit(row.Value)
			})
		}
		return err
	}
	m.Run()
}
