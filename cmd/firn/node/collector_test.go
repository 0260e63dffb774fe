package node

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
)

func TestOnlyTheFirstCollectionIsPostponed(t *testing.T) {
	percent := func() uint64 {
		sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(sample)
		return sample[0].Value.Uint64()
	}
	runtime.GC() // so that none is due
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	t.Setenv("GOGC", "100")
	postponeCollection()
	if percent() != 100 {
		t.Fatalf("GOGC=100 became %d", percent())
	}
	t.Setenv("GOGC", "")
	postponeCollection()
	if percent() != firstCollectionPercent {
		t.Fatalf("%d %% before the first collection", percent())
	}
	for collections := 0; percent() != 100; collections++ { // cleanups run on a goroutine of the runtime
		if collections == 1000 {
			t.Fatalf("still %d %%", percent())
		}
		runtime.GC()
	}
}
