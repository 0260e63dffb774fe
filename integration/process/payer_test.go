//go:build integration

package process

import (
	"context"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const paidTopic, paidPartitions = "paid", 3

// outcome is what a producer knows of its transaction.
type outcome int

const (
	notCommitted outcome = iota // it never asked for a commit
	committed
	inDoubt // it asked for a commit, and got an error
)

// payer writes transactions of one record in each partition of a topic, and aborts every fourth. The key of a record is
// the payer's name, its value the number of the transaction.
type payer struct {
	t        testing.TB
	name     string
	pause    time.Duration // after each record
	commits  atomic.Int64
	enough   atomic.Bool
	done     chan struct{}
	outcomes []outcome // by number; to be read once done is closed
}

func startPayer(t testing.TB, name string, pause time.Duration, options []kgo.Opt) *payer {
	p := &payer{t: t, name: name, pause: pause, done: make(chan struct{})}
	go p.run(append(slices.Clone(options), kgo.TransactionalID(name), kgo.DefaultProduceTopic(paidTopic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0)))
	t.Cleanup(func() { <-p.done })
	return p
}

// run begins anew after each error, as an application would. So it leaves no transaction open.
func (p *payer) run(options []kgo.Opt) {
	defer close(p.done)
	for p.t.Context().Err() == nil {
		err := p.payAll(options)
		if err == nil {
			return
		}
		p.t.Logf("%s begins anew after %d transactions: %v", p.name, len(p.outcomes), err)
		<-time.After(100 * time.Millisecond)
	}
}

func (p *payer) payAll(options []kgo.Opt) error {
	client, err := kgo.NewClient(append(options, kgo.WithContext(p.t.Context()))...)
	if err != nil {
		return err
	}
	defer client.Close()
	defer context.AfterFunc(p.t.Context(), client.Close)() // nothing else ends the wait for a record that is under way
	for {
		if err := p.pay(client); err != nil || p.enough.Load() {
			return err
		}
	}
}

func (p *payer) pay(client *kgo.Client) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	ctx, number := p.t.Context(), len(p.outcomes)
	p.outcomes = append(p.outcomes, notCommitted)
	for partition := range int32(paidPartitions) {
		record := &kgo.Record{Partition: partition, Key: []byte(p.name), Value: []byte(strconv.Itoa(number))}
		if err := client.ProduceSync(ctx, record).FirstErr(); err != nil {
			return err
		}
		<-time.After(p.pause) // the pauses lie inside, so that faults meet open transactions
	}
	if number%4 == 3 {
		return client.EndTransaction(ctx, kgo.TryAbort)
	}
	p.outcomes[number] = inDoubt
	if err := client.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return err
	}
	p.outcomes[number] = committed
	p.commits.Add(1)
	return nil
}

func (p *payer) awaitCommit() {
	p.t.Helper()
	before := p.commits.Load()
	Eventually(p.t, p.name+" commits", func(context.Context) bool { return p.commits.Load() > before })
}

func (p *payer) finish() {
	p.t.Helper()
	p.enough.Store(true)
	select {
	case <-p.done:
	case <-time.After(patience):
		p.t.Fatalf("%s cannot end its last transaction", p.name)
	}
}

// expectWhole checks that each partition shows the same transactions, once and in order: all that were committed, and of
// the others only some that are in doubt.
func expectWhole(t *testing.T, node *Node, payers []*payer, ends map[int32]kadm.ListedOffset) {
	t.Helper()
	var partitions []map[string][]int
	for partition := range int32(paidPartitions) {
		partitions = append(partitions, readPaid(t, node, partition, ends[partition].Offset))
	}
	for _, p := range payers {
		var want []int
		for number, known := range p.outcomes {
			if known == committed || known == inDoubt && slices.Contains(partitions[0][p.name], number) {
				want = append(want, number)
			}
		}
		for partition, read := range partitions {
			got, want := read[p.name], want
			for len(got) > 0 && len(want) > 0 && got[0] == want[0] {
				got, want = got[1:], want[1:]
			}
			if len(got)+len(want) > 0 {
				t.Errorf("%s: partition %d goes on with the transactions %v, want %v", p.name, partition,
					got[:min(5, len(got))], want[:min(5, len(want))])
			}
		}
		t.Logf("%s: %d of %d transactions are committed", p.name, len(want), len(p.outcomes))
	}
}

// readPaid gives the numbers of the committed transactions in a partition, by payer.
func readPaid(t *testing.T, node *Node, partition int32, endOffset int64) map[string][]int {
	t.Helper()
	consumer := node.Client(kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), // a marker is the last
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{paidTopic: {partition: kgo.NewOffset().At(0)}}))
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	read := map[string][]int{}
	for next := int64(0); next < endOffset; {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("partition %d at offset %d of %d: %v", partition, next, endOffset, err)
		}
		for _, record := range fetches.Records() {
			next = record.Offset + 1
			if record.Attrs.IsControl() {
				continue
			}
			number, err := strconv.Atoi(string(record.Value))
			if err != nil {
				t.Fatal(err)
			}
			read[string(record.Key)] = append(read[string(record.Key)], number)
		}
	}
	return read
}
