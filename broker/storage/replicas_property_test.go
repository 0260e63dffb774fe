package storage

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// replicaModel is one of the logs of a partition, and what its broker believes.
type replicaModel struct {
	disk    *disk
	manager *Manager
	log     *Log
	epoch   kafka.LeaderEpoch
	leader  int           // in that epoch
	fetched map[int]int64 // as leader: up to where the others have asked
}

// partitionModel has three logs that follow each other by Kafka's rules, and what was committed.
type partitionModel struct {
	config    Config
	replicas  []*replicaModel
	epoch     kafka.LeaderEpoch
	isr       []int
	committed []byte // from offset 0 on
	upTo      int64
	sequences map[int64]int32
}

func (m *partitionModel) open(t *rapid.T, i int) {
	r := m.replicas[i]
	r.manager, r.log = r.disk.open(t, m.config, func(o *ManagerOptions) { o.Policy = FlushOS })
	m.tell(r)
}

// tell has a log lead or follow as its broker believes.
func (m *partitionModel) tell(r *replicaModel) {
	if m.replicas[r.leader] == r {
		r.log.Lead(r.epoch)
	} else {
		r.log.Follow(r.epoch)
	}
}

func (m *partitionModel) one(t *rapid.T) int {
	return rapid.IntRange(0, len(m.replicas)-1).Draw(t, "replica")
}

// hear tells a broker of the newest epoch, which it may have missed.
func (m *partitionModel) hear(t *rapid.T) { m.hearOf(m.one(t)) }

func (m *partitionModel) hearOf(i int) {
	r, leader := m.replicas[i], m.leader()
	if r.epoch != m.epoch {
		r.epoch, r.leader, r.fetched = m.epoch, leader, map[int]int64{}
		m.tell(r)
	}
}

func (m *partitionModel) leader() int { return m.isr[0] }

// elect has another member of the ISR lead. The others hear of it when they do.
func (m *partitionModel) elect(t *rapid.T) {
	at := rapid.IntRange(0, len(m.isr)-1).Draw(t, "new leader")
	m.isr[0], m.isr[at] = m.isr[at], m.isr[0]
	m.epoch++
	m.hearOf(m.leader())
}

// produce appends to whatever believes that it leads.
func (m *partitionModel) produce(t *rapid.T) {
	r := m.replicas[m.one(t)]
	opts := AppendOptions{LeaderEpoch: r.epoch, AppendedAt: time.Now().UnixMilli(), Origin: FromCoordinator}
	id := rapid.Int64Range(1, 3).Draw(t, "producer")
	var batch record.Batch
	switch rapid.IntRange(0, 3).Draw(t, "kind") {
	case 0:
		batch = batchOf(rapid.IntRange(1, 4).Draw(t, "records"), 1) // older than all others
	case 1:
		kind := rapid.SampledFrom([]record.ControlType{record.Abort, record.Commit}).Draw(t, "type")
		batch = record.NewEndMarker(id, 0, 1000, record.EndMarker{Type: kind})
	default:
		batch = inTransaction(produced(id, 0, m.sequences[id], rapid.IntRange(1, 3).Draw(t, "records")))
		m.sequences[id] = batch.LastSequence() + 1
		opts.Guard = r.log.BeginVerification(startOf(batch, false))
	}
	summary := record.Summary{Count: batch.Count(), MaxTimestamp: batch.MaxTimestamp(), Size: len(batch),
		MaxTimestampOffsetDelta: batch.LastOffsetDelta()}
	_, err := r.log.Append(batch, summary, opts)
	if leads := m.replicas[r.leader] == r; leads != (err == nil) {
		t.Fatalf("leads: %v, %v", leads, err)
	}
}

// fetch has a follower ask whom it takes for the leader, who answers if it believes the same.
func (m *partitionModel) fetch(t *rapid.T) {
	i := m.one(t)
	m.fetchBy(t, i, rapid.IntRange(1, 800).Draw(t, "bytes"))
}

func (m *partitionModel) fetchBy(t *rapid.T, i, size int) {
	r := m.replicas[i]
	leader := m.replicas[r.leader]
	if leader == r || leader.epoch != r.epoch {
		return
	}
	offset, last := r.log.EndOffset(), r.log.LatestEpoch()
	if last != kafka.NoLeaderEpoch {
		if answer := leader.log.EndOffsetForEpoch(last); answer.Epoch != last || answer.EndOffset < offset {
			m.cut(t, r, r.log.DivergesAt(answer))
			return
		}
	}
	leader.fetched[i] = offset
	records := readAll(t, leader.log, offset)
	records = records[:min(size, len(records))]
	if _, err := r.log.AppendFetched(r.epoch, records); err != nil {
		t.Fatal(err)
	}
	r.log.SetHighWatermark(leader.log.HighWatermark())
}

func (m *partitionModel) cut(t *rapid.T, r *replicaModel, offset int64) {
	if offset >= r.log.EndOffset() {
		t.Fatalf("nothing is cut at %d of %d", offset, r.log.EndOffset())
	}
	highWatermark := r.log.HighWatermark()
	if err := r.log.TruncateAs(r.epoch, offset); err != nil {
		t.Fatal(err)
	}
	if r.log.EndOffset() < highWatermark {
		t.Fatalf("cut at %d, below the high watermark %d", r.log.EndOffset(), highWatermark)
	}
}

// commit moves the high watermark of the leader as far as the ISR has fetched.
func (m *partitionModel) commit(t *rapid.T) {
	leader := m.replicas[m.leader()]
	end := leader.log.EndOffset()
	for _, i := range m.isr[1:] {
		end = min(end, leader.fetched[i])
	}
	if end <= leader.log.HighWatermark() {
		return
	}
	leader.log.SetHighWatermark(end)
	m.upTo = max(m.upTo, end)
	m.committed = lasting(readBelow(t, leader.log, m.upTo))
}

// readBelow returns the bytes of the log up to an offset.
func readBelow(t tb, l *Log, upTo int64) []byte {
	all := readAll(t, l, 0)
	for size := 0; size < len(all); {
		batch, _, err := record.Next(all[size:])
		if err != nil {
			t.Fatal(err)
		}
		if batch.BaseOffset() >= upTo {
			return all[:size]
		}
		size += len(batch)
	}
	return all
}

// changeISR takes a follower out, or one in that has reached the high watermark and the begin of the epoch.
func (m *partitionModel) changeISR(t *rapid.T) {
	i := m.one(t)
	leader := m.replicas[m.leader()]
	at := slices.Index(m.isr, i)
	switch {
	case at > 0:
		m.isr = slices.Delete(m.isr, at, at+1)
	case at < 0 && leader.fetched[i] >= max(leader.log.HighWatermark(), startOfEpoch(leader.log, m.epoch)):
		m.isr = append(m.isr, i)
	}
}

func startOfEpoch(l *Log, epoch kafka.LeaderEpoch) int64 {
	for _, entry := range l.Epochs() {
		if entry.Epoch == epoch {
			return entry.StartOffset
		}
	}
	return l.EndOffset()
}

func (m *partitionModel) restart(t *rapid.T) {
	i := m.one(t)
	if err := m.replicas[i].manager.Close(); err != nil {
		t.Fatal(err)
	}
	m.open(t, i)
}

// compact removes from the sealed segments of a replica the committed batches that nobody has to remember, but the last.
func (m *partitionModel) compact(t *rapid.T) {
	r := m.replicas[m.one(t)]
	if err := r.log.Flush(); err != nil {
		t.Fatal(err)
	}
	infos := r.log.Segments()
	n := 0
	for n < len(infos)-1 && infos[n].EndOffset <= r.log.HighWatermark() {
		n++
	}
	if n == 0 {
		return
	}
	aborted, err := r.log.AbortedTransactions(0, infos[n-1].EndOffset)
	if err != nil || len(aborted) > 0 { // their index is the cleaner's to keep
		return
	}
	_, err = rewriteKeeping(t, r.log, n, func(batch record.Batch) bool {
		return batch.HasProducerID() || batch.NextOffset() == infos[n-1].EndOffset
	})
	if err != nil {
		t.Fatal(err)
	}
}

// lasting are the batches that compaction leaves.
func lasting(records []byte) (left []byte) {
	for len(records) > 0 {
		batch, rest, err := record.Next(records)
		if err != nil {
			panic(err)
		}
		if batch.HasProducerID() {
			left = append(left, batch...)
		}
		records = rest
	}
	return left
}

// check looks whether what was committed is with the leader.
func (m *partitionModel) check(t *rapid.T) {
	if got := lasting(readBelow(t, m.replicas[m.leader()].log, m.upTo)); !bytes.Equal(got, m.committed) {
		t.Fatalf("the leader has %d bytes of what was committed, and %d were", len(got), len(m.committed))
	}
}

// settle lets everybody hear everything and catch up, and compares the logs.
func (m *partitionModel) settle(t *rapid.T) {
	leader := m.replicas[m.leader()]
	for i, r := range m.replicas {
		m.hearOf(i)
		for n := 0; i != m.leader() && !caughtUp(r.log, leader.log); n++ {
			if n == 1000 {
				t.Fatalf("replica %d is at %d after epoch %d, and the leader at %d after %d", i,
					r.log.EndOffset(), lastEpoch(r.log), leader.log.EndOffset(), lastEpoch(leader.log))
			}
			m.fetchBy(t, i, 1<<20)
		}
	}
	for _, r := range m.replicas {
		r.log.SetHighWatermark(r.log.EndOffset())
	}
	want := describe(t, leader.log)
	for i, r := range m.replicas {
		if diff := cmp.Diff(want, describe(t, r.log)); diff != "" {
			t.Fatalf("replica %d is not its leader (-leader +replica):\n%s", i, diff)
		}
	}
}

func caughtUp(follower, leader *Log) bool {
	return follower.EndOffset() == leader.EndOffset() && lastEpoch(follower) == lastEpoch(leader)
}

// lastEpoch is that of the newest record.
func lastEpoch(l *Log) kafka.LeaderEpoch { return l.EpochAt(l.EndOffset() - 1) }

// described is what two logs have in common that say the same.
type described struct {
	Records   []byte
	Epochs    []kafka.LeaderEpoch // of the records
	Producers []string
	Stable    int64
	Aborted   []AbortedTransaction
	Latest    string // record by time
}

func describe(t tb, l *Log) described {
	d := described{Records: lasting(readAll(t, l, 0)), Stable: l.LastStableOffset()}
	for rest := d.Records; len(rest) > 0; rest = rest[record.Batch(rest).Size():] {
		d.Epochs = append(d.Epochs, l.EpochAt(record.Batch(rest).BaseOffset()))
	}
	for _, p := range l.Producers() {
		p.LastTimestamp = 0 // of a marker, it is forgotten with a restart
		d.Producers = append(d.Producers, fmt.Sprintf("%+v", p))
	}
	var err error
	if d.Aborted, err = l.AbortedTransactions(0, l.EndOffset()); err != nil {
		t.Fatal(err)
	}
	if len(d.Records) > 0 {
		latest, found, err := l.MaxTimestamp(l.EndOffset())
		if err != nil {
			t.Fatal(err)
		}
		// If all lasting batches are markers, the latest record is in an old batch, which compaction may have removed.
		if found && latest.Timestamp >= 1000 {
			d.Latest = fmt.Sprint(latest)
		}
	}
	return d
}

func TestReplicasAgreeWhateverHappensAndLoseNothingCommitted(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &partitionModel{
			isr: []int{0, 1, 2}, sequences: map[int64]int32{},
			config: Config{SegmentBytes: rapid.Int64Range(300, 900).Draw(t, "segment"), IndexIntervalBytes: 100},
		}
		for i := range 3 {
			m.replicas = append(m.replicas, &replicaModel{disk: newDisk(), fetched: map[int]int64{}})
			m.open(t, i)
		}
		t.Repeat(map[string]func(*rapid.T){
			"produce": m.produce, "produce more": m.produce, "fetch": m.fetch, "fetch more": m.fetch, "and more": m.fetch,
			"commit": m.commit, "elect": m.elect, "hear": m.hear, "hear more": m.hear, "change the ISR": m.changeISR,
			"restart": m.restart, "compact": m.compact, "": m.check,
		})
		m.settle(t)
		for _, r := range m.replicas {
			if err := r.manager.Close(); err != nil {
				t.Fatal(err)
			}
		}
	})
}
