package heavy

import (
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
)

// With runtime.Gosched in the place of pass it takes thousands of turns. The scheduler is free to run either of two
// goroutines first, so some are allowed.
func TestWhoWaitsForTheNetworkGetsInAtATurnstile(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	out, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	var served atomic.Int64
	var reader sync.WaitGroup
	defer reader.Wait()
	defer in.Close()
	reader.Go(func() {
		defer out.Close()
		for request := make([]byte, 1); ; served.Add(1) {
			if _, err := out.Read(request); err != nil {
				return
			}
		}
	})
	gates := newTurnstiles(1)
	const requests = 200
	prompt := 0
	for sent := range int64(requests) {
		in.Write([]byte{0})
		turns := 0
		for ; served.Load() <= sent; turns++ {
			gates.pass()
		}
		if turns <= 2 {
			prompt++
		}
	}
	if prompt < requests/2 {
		t.Errorf("%d of %d requests got in at once", prompt, requests)
	}
	if err := gates.close(); err != nil {
		t.Error(err)
	}
	gates.pass()
	if one := <-gates.free; one.raw != nil {
		t.Error("a pipe is opened after the end")
	}
}
