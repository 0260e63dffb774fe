package node

import (
	"io/fs"

	"golang.org/x/sys/unix"
)

// machineMemory returns the bytes of physical memory, or 0 if that is unknown.
func machineMemory(fs.FS) int64 {
	bytes, _ := unix.SysctlUint64("hw.memsize")
	return int64(bytes)
}
