//go:build integration

package integration

import (
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/testbed"
)

func upTo(random *rand.Rand, most time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(most)))
}

// identify has a client get its producer id before it has records. It would else hold a lock while it waits for the id,
// and time stands still as soon as records for a second broker wait for that lock.
func identify(client *kgo.Client) error {
	ctx, cancel := testbed.RequestContext()
	defer cancel()
	_, _, err := client.ProducerID(ctx)
	return err
}

// eventually lets time pass until something has become true: seconds at first, then minutes.
func eventually(b *testbed.Clients, what string, holds func() bool) {
	b.Helper()
	b.Await(2*time.Hour, time.Second, what, holds)
}
