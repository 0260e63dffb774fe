//go:build integration

package simulation

import (
	"path"
	"slices"
	"strings"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/vfs"
)

// corruptLog flips a byte in the newest segment of some logs while their broker is down after a crash.
func corruptLog(e *episode) {
	e.destroy(e.brokers(), func(n *node) {
		directories := e.spareReplicas(n)
		loss := oneOf(e.random, machine.LoseNothing, machine.LoseAllUnsynced)
		e.crash(loss, n)
		for _, directory := range directories {
			names, _ := n.files().List(directory) // the crash may have lost it
			names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".log") })
			if len(names) == 0 || e.random.IntN(2) == 0 {
				continue
			}
			name := path.Join(directory, slices.Max(names))
			data, err := vfs.ReadFile(n.files(), name)
			e.must("read "+name, err)
			const inFirstBatch = 62 // behind the header, and covered by the checksum
			if len(data) > inFirstBatch {
				at := oneOf(e.random, inFirstBatch, len(data)-1)
				e.tracef("byte %d of %s on %v is corrupt", at, name, n)
				e.flipByte(n, name, at)
				e.keepBackup(n, directory, func() { e.flipByte(n, name, at) })
			}
		}
		e.pause()
		n.start()
	})
}

func (e *episode) flipByte(n *node, name string, at int) {
	data, err := vfs.ReadFile(n.files(), name)
	e.must("read "+name, err)
	data[at] ^= 0xff
	e.must("write "+name, vfs.WriteFileAtomic(n.files(), name, data))
}
