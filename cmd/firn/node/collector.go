package node

import (
	"os"
	"runtime"
	"runtime/debug"
)

// firstCollectionPercent is the GOGC value until the first garbage collection. It raises the heap size that triggers
// the collection from 4 MiB to 16 MiB, which is more than a small node allocates at startup.
const firstCollectionPercent = 400

// postponeCollection speeds up startup by delaying the first garbage collection, and restores the previous GC
// percentage after that collection. It does nothing if GOGC is set.
func postponeCollection() {
	if os.Getenv("GOGC") != "" {
		return
	}
	if usual := debug.SetGCPercent(firstCollectionPercent); usual != firstCollectionPercent {
		// The first collection frees this object, which runs the cleanup. The object holds a pointer so that the tiny
		// allocator does not combine it with objects that may still be live.
		runtime.AddCleanup(new(*byte), func(percent int) { debug.SetGCPercent(percent) }, usual)
	}
}
