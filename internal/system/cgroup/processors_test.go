package cgroup

import (
	"testing"
	"testing/fstest"
)

func TestProcessorLimit(t *testing.T) {
	for name, c := range map[string]struct {
		groups, mounts string
		files          map[string]string // below sys/fs/cgroup
		want           float64           // 0: none
	}{
		"version 2":                 {"0::/\n", mount2, map[string]string{"cpu.max": "50000 100000\n"}, 0.5},
		"version 2 without a limit": {"0::/\n", mount2, map[string]string{"cpu.max": "max 100000\n"}, 0},
		"without the controller":    {"0::/\n", mount2, nil, 0},
		"the group around it": {
			"0::/pod/a\n", mount2, map[string]string{"pod/cpu.max": "150000 100000\n", "pod/a/cpu.max": "400000 100000\n"}, 1.5,
		},
		"version 1": {
			"5:cpu,cpuacct:/\n", mount1, map[string]string{"cpu/cpu.cfs_quota_us": "200000\n", "cpu/cpu.cfs_period_us": "100000\n"}, 2,
		},
		"version 1 without a limit": {
			"5:cpu:/\n", mount1, map[string]string{"cpu/cpu.cfs_quota_us": "-1\n", "cpu/cpu.cfs_period_us": "100000\n"}, 0,
		},
	} {
		files := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.groups)}, "proc/self/mountinfo": {Data: []byte(c.mounts)}}
		for file, text := range c.files {
			files["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got, found := ProcessorLimit(files); found != (c.want > 0) || found && got != c.want {
			t.Errorf("%s: %v, %v; want %v", name, got, found, c.want)
		}
	}
}
