package cgroup

import (
	"io/fs"
	"math"
	"path"
	"strings"
)

// ProcessorLimit returns the cgroup CPU quota of this process, in CPUs. files is the root file system.
func ProcessorLimit(files fs.FS) (processors float64, found bool) {
	limit, found := controller{"cpu", quotaV1, quotaV2}.least(files)
	return float64(limit) / 1000, found
}

func quotaV1(files fs.FS, folder string) int64 {
	return thousandths(readLimit(files, folder, "cpu.cfs_quota_us"), readLimit(files, folder, "cpu.cfs_period_us"))
}

func quotaV2(files fs.FS, folder string) int64 {
	text, _ := fs.ReadFile(files, path.Join(folder, "cpu.max")) // a missing file means no limit
	quota, period, _ := strings.Cut(string(text), " ")
	return thousandths(parseLimit(quota), parseLimit(period))
}

// thousandths converts a CPU quota and its period to thousandths of a CPU.
func thousandths(quota, period int64) int64 {
	if min(quota, period) <= 0 || max(quota, period) >= unlimited {
		return math.MaxInt64
	}
	return max(1000*quota/period, 1)
}
