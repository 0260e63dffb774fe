package cgroup

import (
	"testing"
	"testing/fstest"
)

const (
	mount2   = "30 23 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"
	mount1   = "35 32 0:32 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu\n36 32 0:33 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n"
	noLimit1 = "9223372036854771712\n"
)

func TestMemoryLimit(t *testing.T) {
	for name, c := range map[string]struct {
		groups, mounts string
		files          map[string]string // below sys/fs/cgroup
		want           int64             // 0: none
	}{
		"a container of version 2 sees its own group as the root": {
			"0::/\n", "600 500 0:26 /../.. /sys/fs/cgroup ro - cgroup2 cgroup rw\n",
			map[string]string{"memory.max": "201326592\n", "memory.high": "max\n"}, 192 << 20,
		},
		"a container of version 2 without a limit": {
			"0::/\n", mount2, map[string]string{"memory.max": "max\n", "memory.high": "max\n"}, 0,
		},
		"a service in version 2 is bounded by the group around it": {
			"0::/system.slice/firn.service\n", mount2, map[string]string{
				"system.slice/memory.max":               "300000000\n",
				"system.slice/firn.service/memory.max":  "400000000\n",
				"system.slice/firn.service/memory.high": "max\n",
			}, 300_000_000,
		},
		"a service that is slowed down above a bound": {
			"0::/firn.service\n", mount2,
			map[string]string{"firn.service/memory.max": "400000000\n", "firn.service/memory.high": "350000000\n"}, 350_000_000,
		},
		"a container of version 1 is told its name on the machine": {
			"5:cpu:/docker/ab\n4:memory:/docker/ab\n", "36 32 0:33 /docker/ab /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory\n",
			map[string]string{"memory/memory.limit_in_bytes": "201326592\n"}, 192 << 20,
		},
		"a container of version 1 in a group that it cannot see": {
			"4:memory:/pod/ab\n", "36 32 0:33 /pod/ab /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory\n",
			map[string]string{
				"memory/memory.limit_in_bytes": noLimit1,
				"memory/memory.stat":           "cache 0\nhierarchical_memory_limit 201326592\nhierarchical_memsw_limit 5\n",
			}, 192 << 20,
		},
		"version 1 without a limit": {
			"4:memory:/a/b\n0::/\n", mount1 + "42 32 0:39 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n", map[string]string{
				"memory/a/b/memory.limit_in_bytes": noLimit1,
				"memory/a/memory.limit_in_bytes":   noLimit1,
				"memory/memory.limit_in_bytes":     noLimit1,
			}, 0,
		},
		"version 1 beside version 2 that bounds no memory": {
			"4:memory,hugetlb:/a/b\n0::/x\n", mount1 + "42 32 0:39 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n",
			map[string]string{
				"memory/a/b/memory.limit_in_bytes": noLimit1,
				"memory/a/memory.limit_in_bytes":   "1000000000\n",
			}, 1_000_000_000,
		},
		"a group that lies elsewhere": {
			"0::/../other\n", mount2, map[string]string{"memory.max": "1000000\n"}, 1_000_000,
		},
		"a group whose name only begins like that of the root": {
			"0::/ab\n", "30 23 0:26 /a /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n",
			map[string]string{"memory.max": "1000000\n", "b/memory.max": "5\n"}, 1_000_000,
		},
		"not Linux":  {"", "", nil, 0},
		"no mount":   {"0::/\n", "1 2 0:1 / / rw - ext4 /dev/vda rw\n", nil, 0},
		"odd lines":  {"x\n::\n0::/\n", "\n - \na b c - cgroup2\n", nil, 0},
		"no numbers": {"0::/\n", mount2, map[string]string{"memory.max": "much\n"}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			files := fstest.MapFS{}
			if c.groups != "" {
				files["proc/self/cgroup"] = &fstest.MapFile{Data: []byte(c.groups)}
				files["proc/self/mountinfo"] = &fstest.MapFile{Data: []byte(c.mounts)}
			}
			for name, text := range c.files {
				files["sys/fs/cgroup/"+name] = &fstest.MapFile{Data: []byte(text)}
			}
			limit, found := MemoryLimit(files)
			if found != (c.want != 0) || found && limit != c.want {
				t.Errorf("%d, %v; want %d", limit, found, c.want)
			}
		})
	}
}
