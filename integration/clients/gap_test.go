//go:build integration && long

package clients

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/process"
)

var gapClients = []string{"kafka-clients", "confluent-kafka", "franz-go", "sarama", "segmentio", "kafkajs"}

// cannotWaitInTheGap is the client that compares its start offset with the end offset before it fetches. Before the
// first new record it therefore resets, and reads the surviving records again.
const cannotWaitInTheGap = "sarama"

// Each client has its own topics, whose first new record is written in its subtest.
func TestLongClientsReadAcrossTheGapOfARestore(t *testing.T) {
	c := startDoomedCluster(t)
	topics := c.prepareGaps(gapClients...)
	c.cluster.LoseDisks()
	c.restoreGaps(topics)
	for _, library := range clients() {
		if slices.Contains(gapClients, library.name) {
			t.Run(library.name, func(t *testing.T) {
				readAcrossTheGap(t, c.brokers(t), &library, topics[library.name])
			})
		}
	}
}

// gapTopic is a topic whose partition 0 loses records in a restore. Partition 1 has one record, which survives: a
// consumer that has read it has started to fetch.
type gapTopic struct {
	name          string
	transactional bool
	committed     []heard // the committed records of partition 0, without the lost ones after the restore
	restoredEnd   int64
	stored        int64 // the position of a reader that has read the lost records
}

// from returns the committed records from an offset on.
func (g *gapTopic) from(offset int64) []heard {
	return slices.DeleteFunc(slices.Clone(g.committed), func(h heard) bool { return h.Offset < offset })
}

// gapWriter writes the same values to several topics. Its transactions cover those that are transactional.
type gapWriter struct {
	t                    *testing.T
	topics               []*gapTopic
	plain, transactional *kgo.Client
}

func newGapWriter(t *testing.T, brokers *process.Node, topics []*gapTopic) *gapWriter {
	manual := kgo.RecordPartitioner(kgo.ManualPartitioner())
	return &gapWriter{t: t, topics: topics, plain: brokers.Client(manual),
		transactional: brokers.Client(manual, kgo.TransactionalID(topics[0].name), kgo.TransactionTimeout(patience))}
}

func (w *gapWriter) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// write begins a transaction and writes records, and returns the function that ends it. Records that will be aborted go
// only to the transactional topics.
func (w *gapWriter) write(prefix string, count int, outcome kgo.TransactionEndTry) (end func()) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), patience)
	defer cancel()
	w.check(w.transactional.BeginTransaction())
	for _, topic := range w.topics {
		client := w.plain
		if topic.transactional {
			client = w.transactional
		} else if outcome == kgo.TryAbort {
			continue
		}
		records := make([]*kgo.Record, count)
		for i := range records {
			records[i] = &kgo.Record{Topic: topic.name, Value: fmt.Append(nil, prefix, i)}
		}
		w.check(client.ProduceSync(ctx, records...).FirstErr())
		for _, r := range records {
			if outcome == kgo.TryCommit {
				topic.committed = append(topic.committed, heard{Offset: r.Offset, Value: string(r.Value)})
			}
		}
	}
	return func() { w.check(w.transactional.EndTransaction(w.t.Context(), outcome)) }
}

func (w *gapWriter) close() {
	w.plain.Close()
	w.transactional.Close()
}

// prepareGaps creates a plain and a transactional topic for each reader, with records that are not uploaded. The remote
// log of the transactional one ends inside a committed transaction.
func (c *doomedCluster) prepareGaps(readers ...string) map[string][]*gapTopic {
	c.t.Helper()
	byReader, all, create := map[string][]*gapTopic{}, []*gapTopic{}, []string{"topic", "create", "-p", "2"}
	for _, reader := range readers {
		pair := []*gapTopic{{name: reader + "-plain"}, {name: reader + "-transactional", transactional: true}}
		byReader[reader], all, create = pair, append(all, pair...), append(create, pair[0].name, pair[1].name)
	}
	c.firn(create...).Output(c.t)
	w := newGapWriter(c.t, c.brokers(c.t), all)
	defer w.close()
	for _, topic := range all {
		started := &kgo.Record{Topic: topic.name, Partition: 1, Value: []byte("started")}
		w.check(w.plain.ProduceSync(c.t.Context(), started).FirstErr())
	}
	w.write("old", 3, kgo.TryCommit)()
	w.write("aborted", 2, kgo.TryAbort)()
	commit := w.write("unmarked", 2, kgo.TryCommit)
	c.startUploads()
	awaitSuccess(c.t, func() error {
		for _, p := range c.tiered() {
			if p.End == 0 && p.UploadLagBytes <= 0 {
				return fmt.Errorf("no segment is sealed: %+v", p)
			}
		}
		return nil
	})
	c.stopUploads()
	commit()
	for _, topic := range all {
		topic.restoredEnd = topic.committed[len(topic.committed)-1].Offset + 1
	}
	w.write("lost", 5, kgo.TryCommit)()
	for _, topic := range all {
		topic.stored = topic.committed[len(topic.committed)-1].Offset + 1
	}
	c.awaitUploads()
	return byReader
}

// restoreGaps restores the cluster after LoseDisks, and removes the lost records from the topics' lists.
func (c *doomedCluster) restoreGaps(byReader map[string][]*gapTopic) {
	c.t.Helper()
	ends := c.restore().ends()
	for _, topics := range byReader {
		for _, topic := range topics {
			if end := ends[partitionOf{topic.name, 0}]; end != topic.restoredEnd {
				c.t.Fatalf("%s is restored up to offset %d, want %d", topic.name, end, topic.restoredEnd)
			}
			topic.committed = lacking(topic.from(topic.restoredEnd), topic.committed)
		}
	}
}

// writeAboveTheGap writes more records than were lost. The first batch of a transactional topic is aborted.
func writeAboveTheGap(t *testing.T, brokers *process.Node, topics []*gapTopic) {
	t.Helper()
	w := newGapWriter(t, brokers, topics)
	defer w.close()
	w.write("aborted", 2, kgo.TryAbort)()
	w.write("new", 5, kgo.TryCommit)()
	w.write("newer", 5, kgo.TryCommit)()
	for _, topic := range topics {
		if first := topic.from(topic.restoredEnd)[0].Offset; first < topic.restoredEnd+leastMargin {
			t.Errorf("%s was restored up to offset %d, and its first new record is at %d",
				topic.name, topic.restoredEnd, first)
		}
	}
}

// gapMember is the only member of a group whose committed offset stands for one that a program has stored: it has no
// leader epoch. If the member gets OFFSET_OUT_OF_RANGE, it starts again at offset 0.
type gapMember struct {
	topic   *gapTopic
	start   int64
	early   bool // it has joined before the first new record
	started bool
	read    []heard
}

func (m *gapMember) atTheEnd() bool {
	return slices.Contains(m.read, m.topic.committed[len(m.topic.committed)-1])
}

// gapMembers are the members of one client. All of them use read_committed.
type gapMembers struct {
	t       *testing.T
	admin   *kadm.Client
	crew    crew
	records chan heard
	byName  map[string]*gapMember
}

// join starts a member at offset 0 and one at the stored offset, in each topic.
func (g *gapMembers) join(topics []*gapTopic, early bool) {
	g.t.Helper()
	for _, topic := range topics {
		for _, start := range []int64{0, topic.stored} {
			name := fmt.Sprintf("%s.from-%d.early-%t", topic.name, start, early)
			offsets := kadm.Offsets{}
			offsets.AddOffset(topic.name, 0, start, -1)
			awaitSuccess(g.t, func() error { return g.admin.CommitAllOffsets(g.t.Context(), name, offsets) })
			g.byName[name] = &gapMember{topic: topic, start: start, early: early}
			g.crew.join(name, name, topic.name, ranges)
		}
	}
}

// await takes records until something holds for all members.
func (g *gapMembers) await(what string, holds func(*gapMember) bool) {
	g.t.Helper()
	late := time.After(patience)
	for name, member := range g.byName {
		for !holds(member) {
			select {
			case h := <-g.records:
				if reader := g.byName[h.Member]; h.Partition == 0 {
					reader.read = append(reader.read, heard{Offset: h.Offset, Value: h.Value})
				} else {
					reader.started = true
				}
			case <-late:
				g.t.Fatalf("%s has not %s, and has read%s", name, what, spellOffsets(member.read))
			}
		}
	}
}

func readAcrossTheGap(t *testing.T, brokers *process.Node, library *client, topics []*gapTopic) {
	reader := library.open(t, brokers)
	g := &gapMembers{
		t: t, admin: kadm.NewClient(brokers.Client()), records: make(chan heard, 1024),
		byName: map[string]*gapMember{},
	}
	g.crew = reader.(grouping).crew(t, g.records)
	g.join(topics, true)
	g.await("started", func(m *gapMember) bool { return m.started })
	<-time.After(2 * time.Second) // for some fetches inside the gap, and for a reset if there is one
	writeAboveTheGap(t, brokers, topics)
	g.join(topics, false)
	g.await("reached the end", (*gapMember).atTheEnd)
	for name, member := range g.byName {
		got, want := member.read, member.topic.committed
		if resets := member.early && library.name == cannotWaitInTheGap; member.start > 0 && !resets {
			want = member.topic.from(member.topic.restoredEnd)
		}
		if member.topic.transactional && !library.can(reads, committedOnly) {
			got = slices.DeleteFunc(got, func(h heard) bool {
				return strings.HasPrefix(h.Value, "aborted") || strings.HasPrefix(h.Value, "\x00") // a marker
			})
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s has read%s\nwant%s", name, spellOffsets(got), spellOffsets(want))
		}
	}
	seekIntoTheGap(t, reader, topics[0])
}

// seekIntoTheGap reads a plain topic to its end, without a group and with the client's default isolation level.
func seekIntoTheGap(t *testing.T, reader peer, topic *gapTopic) {
	t.Helper()
	first := topic.from(topic.restoredEnd)[0].Offset
	var starts []start
	for _, offset := range []int64{0, topic.restoredEnd, topic.stored, first - 1} {
		starts = append(starts, start{topic.name, "offset", offset})
	}
	reads := reader.consume(t, starts)
	for i, from := range starts {
		var got []heard
		for _, r := range reads[i] {
			got = append(got, heard{Offset: r.Offset, Value: string(r.Value)})
		}
		if want := topic.from(from.at); !slices.Equal(got, want) {
			t.Errorf("from offset %d of %s it has read%s\nwant%s",
				from.at, topic.name, spellOffsets(got), spellOffsets(want))
		}
	}
}

func spellOffsets(all []heard) string {
	var text strings.Builder
	for _, h := range all {
		fmt.Fprintf(&text, " %d:%q", h.Offset, h.Value)
	}
	return text.String()
}
