package node

import (
	"os"
	"runtime"
	"runtime/debug"
)

// firstCollectionPercent has Go collect garbage for the first time at a heap of 16 MiB, not 4. A small node starts
// with less than that.
const firstCollectionPercent = 400

// postponeCollection saves a start the collections of a heap that is small and grows. From the first one on the
// collector works as usual. GOGC is somebody's own word and stays.
func postponeCollection() {
	if os.Getenv("GOGC") != "" {
		return
	}
	if usual := debug.SetGCPercent(firstCollectionPercent); usual != firstCollectionPercent {
		// The first collection finds this object unused. It is a pointer so that it shares its memory with no other.
		runtime.AddCleanup(new(*byte), func(percent int) { debug.SetGCPercent(percent) }, usual)
	}
}
