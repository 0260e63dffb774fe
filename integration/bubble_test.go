//go:build integration

package integration

import (
	"context"
	"math/rand/v2"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/network"
)

// bubble is what the programs of a scenario have in common: fake time, a network in memory, and chance.
type bubble struct {
	t          *testing.T
	seed       uint64
	random     *rand.Rand
	network    *network.Memory
	clientHost string   // where clients run
	brokers    []string // the addresses that clients are given
}

func newBubble(t *testing.T, seed uint64, brokers ...string) bubble {
	return bubble{
		t: t, seed: seed, random: rand.New(rand.NewPCG(seed, 0)), network: network.NewMemory(),
		clientHost: clientHost, brokers: brokers,
	}
}

// context bounds one step of a scenario, in fake time.
func (b *bubble) context() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	b.t.Cleanup(cancel)
	return ctx
}

// patient bounds one request of a client that tries again afterwards.
func patient() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), 30*time.Second)
}

func upTo(random *rand.Rand, most time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(most)))
}

// identify has a client get its producer id before it has records. It would else hold a lock while it waits for the id,
// and time stands still as soon as records for a second broker wait for that lock.
func identify(client *kgo.Client) error {
	ctx, cancel := patient()
	defer cancel()
	_, _, err := client.ProducerID(ctx)
	return err
}

// client is a client on the clients' host. It is closed at the end of the scenario.
func (b *bubble) client(options ...kgo.Opt) *kgo.Client {
	b.t.Helper()
	client := try(kgo.NewClient(b.options(options...)...)).orFail(b.t)
	b.t.Cleanup(client.Close)
	return client
}

// options are those of a client on the clients' host.
func (b *bubble) options(options ...kgo.Opt) []kgo.Opt {
	host := b.network.Host(b.clientHost)
	return append([]kgo.Opt{
		kgo.SeedBrokers(b.brokers...),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, 10*time.Second) // that of the client's own dialer
			defer cancel()
			return host.Dial(ctx, address)
		}),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.WithDecompressor(machine.Decompressor()),
		kgo.WithLogger(kgo.BasicLogger(b.t.Output(), kgo.LogLevelInfo, nil)),
		kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.AlwaysRetryEOF(), // else it takes a broker that is killed before its first answer for one that wants SASL
	}, options...)
}

func (b *bubble) admin() *kadm.Client {
	b.t.Helper()
	return kadm.NewClient(b.client())
}

// createTopic creates a topic with settings KEY=VALUE.
func (b *bubble) createTopic(name string, partitions int32, settings map[string]string) {
	b.t.Helper()
	values := make(map[string]*string, len(settings))
	for key, value := range settings {
		values[key] = &value
	}
	try(b.admin().CreateTopic(b.context(), partitions, 1, values, name)).orFail(b.t)
}

// leaderEpoch is the leader epoch that clients are told of.
func (b *bubble) leaderEpoch(topic string, partition int32) int32 {
	b.t.Helper()
	topics := try(b.admin().ListTopics(b.context(), topic)).orFail(b.t)
	must(b.t, topics.Error())
	return topics[topic].Partitions[partition].LeaderEpoch
}

// sleep lets time pass, and then waits until nothing happens any more by itself.
func (b *bubble) sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// eventually lets time pass until something has become true: seconds at first, then minutes.
func (b *bubble) eventually(what string, holds func() bool) {
	b.t.Helper()
	b.poll(2*time.Hour, time.Second, what, holds)
}

// within lets time pass until something has become true, which must not take longer than that.
func (b *bubble) within(patience time.Duration, what string, holds func() bool) {
	b.t.Helper()
	b.poll(patience, 10*time.Millisecond, what, holds)
}

func (b *bubble) poll(patience, pause time.Duration, what string, holds func() bool) {
	b.t.Helper()
	for waited := time.Duration(0); waited < patience; {
		if synctest.Wait(); holds() {
			return
		}
		step := pause + waited/16
		time.Sleep(step)
		waited += step
	}
	b.t.Fatalf("for %v it did not come true that %s", patience, what)
}
func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// outcome is what a call has answered.
type outcome[T any] struct {
	value T
	err   error
}

func try[T any](value T, err error) outcome[T] { return outcome[T]{value, err} }

// orFail is the value, or the end of the test.
func (o outcome[T]) orFail(t testing.TB) T {
	t.Helper()
	must(t, o.err)
	return o.value
}
