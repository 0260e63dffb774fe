//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// touchCommand is the argument by which this program does nothing but touchMemory.
const touchCommand = "touch"

// touchMemory writes to the free memory and gives it back. A virtual machine gets each page from its host at the first
// touch, and the side of a row that came to new pages would pay for that.
func touchMemory(ctx context.Context) error {
	const step, spared = 256 << 20, 1 << 30 // nobody else is to run out of memory
	for room := memoryLimit(); room > step+spared && ctx.Err() == nil; room -= step {
		var system unix.Sysinfo_t
		if err := unix.Sysinfo(&system); err != nil {
			return err
		}
		if int64(system.Freeram)*int64(system.Unit) < step+spared {
			break
		}
		pages, err := unix.Mmap(-1, 0, step, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
		if err != nil {
			return fmt.Errorf("touch the free memory: %w", err)
		}
		defer func() { _ = unix.Munmap(pages) }()   // at the end, or the same pages would come again
		_ = unix.Madvise(pages, unix.MADV_HUGEPAGE) // without them it takes longer
		for i := 0; i < step; i += os.Getpagesize() {
			pages[i] = 1
		}
	}
	return ctx.Err()
}

// memoryLimit is how many more bytes the control group of this process may use, in either version of such groups.
func memoryLimit() int64 {
	room := int64(1 << 40)
	groups, _ := os.ReadFile("/proc/self/cgroup") // without groups there is no limit
	for line := range strings.Lines(string(groups)) {
		_, group, _ := strings.Cut(strings.TrimSpace(line), ":")
		dir := filepath.Join("/sys/fs/cgroup", strings.Replace(group, ":", "", 1))
		number := func(name string) int64 {
			text, _ := os.ReadFile(filepath.Join(dir, "memory."+name))
			n, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
			return n
		}
		if limit := cmp.Or(number("max"), number("limit_in_bytes")); limit > 0 {
			room = min(room, limit-cmp.Or(number("current"), number("usage_in_bytes")))
		}
	}
	return room
}
