// Package bare is the baseline for the export's speed: the Parquet library's fastest writer, fed from memory, with the
// columns, encodings and codec of a raw export. Only benchmarks use it.
package bare

import (
	"io"

	"github.com/parquet-go/parquet-go"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/parquetfile"
)

type row struct {
	Key           []byte `parquet:"key,optional"`
	Value         []byte `parquet:"value,optional"`
	Topic         string `parquet:"topic,dict"`
	Partition     int32  `parquet:"partition"`
	Offset        int64  `parquet:"offset"`
	Timestamp     int64  `parquet:"timestamp,optional"`
	TimestampType int32  `parquet:"timestampType"`
	Headers       []struct {
		Key   string `parquet:"key"`
		Value []byte `parquet:"value,optional"`
	} `parquet:"headers,list"`
}

// Write makes a file with a row for each value, and discards it.
func Write(values [][]byte) error {
	options, err := parquetfile.Options(columns.Raw(columns.Binary, columns.Binary), parquetfile.Compressions()[0])
	if err != nil {
		return err
	}
	const lot = 256
	writer, rows := parquet.NewGenericWriter[row](io.Discard, options...), make([]row, 0, lot)
	for i, value := range values {
		rows = append(rows, row{Value: value, Topic: "bench", Offset: int64(i), Timestamp: 1})
		if len(rows) == lot || i == len(values)-1 {
			if _, err := writer.Write(rows); err != nil {
				return err
			}
			rows = rows[:0]
		}
	}
	return writer.Close()
}
