package cgroup

import (
	"io/fs"
	"math"
	"path"
	"strings"
)

// ProcessorLimit is how many processors this process may keep busy before it is stopped for the rest of a period; files
// is the root of the file system.
func ProcessorLimit(files fs.FS) (processors float64, found bool) {
	limit, found := controller{"cpu", quotaV1, quotaV2}.least(files)
	return float64(limit) / 1000, found
}

func quotaV1(files fs.FS, folder string) int64 {
	return thousandths(readLimit(files, folder, "cpu.cfs_quota_us"), readLimit(files, folder, "cpu.cfs_period_us"))
}

func quotaV2(files fs.FS, folder string) int64 {
	text, _ := fs.ReadFile(files, path.Join(folder, "cpu.max")) // without one there is no limit
	quota, period, _ := strings.Cut(string(text), " ")
	return thousandths(parseLimit(quota), parseLimit(period))
}

// thousandths of a processor are what so much time in each period comes to.
func thousandths(quota, period int64) int64 {
	if min(quota, period) <= 0 || max(quota, period) >= unlimited {
		return math.MaxInt64
	}
	return max(1000*quota/period, 1)
}
