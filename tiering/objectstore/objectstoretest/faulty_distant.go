package objectstoretest

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/system/watchdog"
)

// Distant models the latency and throughput of Amazon S3, for tests and benchmarks. The first byte takes 20 to 40 ms,
// but 200 ms for one request in a hundred and 1 s for one in a thousand. Each request transfers DistantBytesPerSecond,
// however many run concurrently.
type Distant struct {
	mu  sync.Mutex // guards the fields below
	rng *rand.Rand
}

const (
	// DistantBytesPerSecond is the transfer rate of a single request to a Distant store.
	DistantBytesPerSecond = 80_000_000
	// DistantRoundTrip is the median time to first byte of a Distant store.
	DistantRoundTrip = 30 * time.Millisecond
)

// NewDistant returns a model to pass to At. The seed determines its random latencies.
func NewDistant(seed uint64) *Distant { return &Distant{rng: rand.New(rand.NewPCG(seed, 0))} }

// FirstByte returns a random time to first byte for one request.
func (d *Distant) FirstByte() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch draw := d.rng.IntN(1000); {
	case draw == 0:
		return time.Second
	case draw <= 10:
		return 200 * time.Millisecond
	}
	return 20*time.Millisecond + time.Duration(d.rng.Int64N(int64(20*time.Millisecond)))
}

// serve sleeps for the modeled duration of a request of the given size.
func (d *Distant) serve(ctx context.Context, bytes int64) error {
	if err := retry.Sleep(ctx, d.FirstByte()); err != nil {
		return err
	}
	for left := time.Duration(float64(bytes) / DistantBytesPerSecond * float64(time.Second)); left > 0; left -= linkStep {
		watchdog.Progress(ctx)
		if err := retry.Sleep(ctx, min(left, linkStep)); err != nil {
			return err
		}
	}
	return nil
}
