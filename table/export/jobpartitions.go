package export

import (
	"fmt"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/datafile"
	"github.com/firnlog/firn/table/iceberg"
)

// maxRangePartitions limits the table partitions, and thus the files, that one offset range may produce. Each file
// takes a few KiB in memory and in the range's receipt. The limit allows for more than two years of hourly partitions.
const maxRangePartitions = 20_000

// fieldPartitions assigns consecutive numbers to the table partitions that the rows of one offset range fall into. If a
// table is partitioned by fields, a job groups rows into files by these numbers instead of by day.
type fieldPartitions struct {
	*datafile.Partitioner
	numbers map[iceberg.Tuple]day
	values  []iceberg.Tuple // indexed by partition number
}

func (f *fieldPartitions) reset() { f.numbers, f.values = map[iceberg.Tuple]day{}, nil }

// numberOfLast returns the number of the last row's partition.
func (f *fieldPartitions) numberOfLast(rows *columns.Rows) (day, error) {
	tuple := f.OfLast(rows)
	if number, known := f.numbers[iceberg.Tuple(tuple)]; known {
		return number, nil
	}
	if len(f.values) == maxRangePartitions {
		return 0, fmt.Errorf("the records are in more than %d partitions of the table, each of which needs a file: use a "+
			"table with fewer, such as by bucket(N,FIELD) or month(FIELD)", maxRangePartitions)
	}
	number, values := day(len(f.values)), iceberg.Tuple(tuple)
	f.numbers[values], f.values = number, append(f.values, values)
	return number, nil
}
