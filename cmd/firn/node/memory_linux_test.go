package node

import (
	"runtime/debug"
	"testing"
	"testing/fstest"

	"github.com/firnlog/firn"
)

func TestMemoryIsTheLowerOfMachineAndContainer(t *testing.T) {
	const machine = "MemTotal:        4194304 kB\nMemFree:         1048576 kB\n"
	for _, c := range []struct {
		meminfo, limit string
		want           int64
	}{
		{machine, "max", 4 << 30}, {machine, "1073741824", 1 << 30}, {machine, "8589934592", 4 << 30},
		{"", "1073741824", 1 << 30}, {"", "max", 0}, {"MemTotal: much", "max", 0},
	} {
		got := totalMemory(fstest.MapFS{
			"proc/meminfo":             {Data: []byte(c.meminfo)},
			"proc/self/cgroup":         {Data: []byte("0::/\n")},
			"proc/self/mountinfo":      {Data: []byte("30 23 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n")},
			"sys/fs/cgroup/memory.max": {Data: []byte(c.limit)},
		})
		if got != c.want {
			t.Errorf("%q with the limit %s gives %d bytes, want %d", c.meminfo, c.limit, got, c.want)
		}
	}
	if findMemory().bytes() == 0 {
		t.Error("the memory of this machine is unknown")
	}
}

func TestMemoryDefaultsApplyToServeAndTheDemo(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "256MiB")
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(256 << 20))
	for command, load := range map[string]func() (firn.Config, error){
		"serve": (&nodeFlags{dataDir: t.TempDir()}).load,
		"demo":  func() (firn.Config, error) { return configForDemo(t.TempDir(), "") },
	} {
		if cfg, err := load(); err != nil || cfg.Tier.FetchMemoryBytes != 32<<20 {
			t.Errorf("%s has %d bytes for remote reads: %v", command, cfg.Tier.FetchMemoryBytes, err)
		}
	}
}
