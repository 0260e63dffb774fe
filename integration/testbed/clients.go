package testbed

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/machine"
)

// LAN is the latency between the hosts of a Cluster. Without any, a client that retries at once would stop fake time.
const LAN = 200 * time.Microsecond

// Clients creates the clients of one cluster, which survive the restarts of its nodes.
type Clients struct {
	*World
	Seed    uint64
	Random  *rand.Rand
	Brokers []string // the bootstrap servers
}

// NewClients returns the clients of a new World. It must be called in a bubble.
func NewClients(t *testing.T, seed uint64, brokers ...string) *Clients {
	w := NewWorld(t)
	w.latency, w.patience, w.logLevel = LAN, 10*time.Minute, slog.LevelInfo
	return &Clients{World: w, Seed: seed, Random: rand.New(rand.NewPCG(seed, 0)), Brokers: brokers}
}

// RequestContext bounds one request of a client that retries.
func RequestContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), 30*time.Second)
}

// Client returns a client that is closed when the test ends.
func (c *Clients) Client(options ...kgo.Opt) *kgo.Client {
	c.Helper()
	client := Try(kgo.NewClient(c.Options(options...)...)).OrFail(c.T)
	c.Cleanup(client.Close)
	return client
}

// Options adds options to the defaults of a client.
func (c *Clients) Options(options ...kgo.Opt) []kgo.Opt {
	host := c.Network.Host(ClientHost)
	return append([]kgo.Opt{
		kgo.SeedBrokers(c.Brokers...),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, 10*time.Second) // that of the client's own dialer
			defer cancel()
			return host.Dial(ctx, address)
		}),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.WithDecompressor(machine.Decompressor()),
		kgo.WithLogger(kgo.BasicLogger(c.Output(), kgo.LogLevelInfo, nil)),
		kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.AlwaysRetryEOF(), // else it takes a broker that is killed before its first answer for one that wants SASL
	}, options...)
}

// Admin returns a new admin client.
func (c *Clients) Admin() *kadm.Client {
	c.Helper()
	return kadm.NewClient(c.Client())
}

// Sleep lets time pass, and then waits until all other goroutines are blocked.
func (c *Clients) Sleep(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// Within waits for a condition, and ends the test if that takes longer than patience.
func (c *Clients) Within(patience time.Duration, what string, holds func() bool) {
	c.Helper()
	c.Await(patience, 10*time.Millisecond, what, holds)
}

// Await is Within with a given first pause. The pauses grow.
func (c *Clients) Await(patience, pause time.Duration, what string, holds func() bool) {
	c.Helper()
	for waited := time.Duration(0); waited < patience; {
		synctest.Wait()
		if holds() {
			return
		}
		step := pause + waited/16
		<-time.After(step)
		waited += step
	}
	c.Fatalf("for %v it did not come true that %s", patience, what)
}

// InitProducerID makes a client get its producer id before it has records. Otherwise it holds a lock while it waits for
// the id, and fake time stops as soon as records for a second broker wait for that lock.
func InitProducerID(client *kgo.Client) error {
	ctx, cancel := RequestContext()
	defer cancel()
	_, _, err := client.ProducerID(ctx)
	return err
}

// WaitUntil waits up to two hours for a condition, with pauses that start at a second.
func (c *Clients) WaitUntil(what string, holds func() bool) {
	c.Helper()
	c.Await(2*time.Hour, time.Second, what, holds)
}

// TakesSeconds checks how much fake time a step takes.
func (c *Clients) TakesSeconds(least, most float64, do func()) {
	c.Helper()
	began := time.Now()
	do()
	if took := time.Since(began).Seconds(); took < least || took > most {
		c.Errorf("it takes %.2f s, want %v to %v", took, least, most)
	}
}
