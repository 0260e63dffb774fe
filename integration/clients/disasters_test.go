//go:build integration && long

package clients

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/process"
)

var disasterCount = flag.Int("disasters", 3, "how often all disks are deleted and the cluster is restored")

// changelog is the topic of the store in WordCount.java.
const changelog = "word-count-counts-changelog"

var jobTopics = []string{input, output, changelog}

const jobPartitions = 2

// Each disaster loses records that all readers have read, and ends the changelog inside a committed transaction.
// Failures of the guarantees do not end the test, so that one run shows all of them.
func TestLongNoReaderMissesARecordInRepeatedDisasters(t *testing.T) {
	d := startDisasters(t)
	for d.round = 1; d.round <= *disasterCount; d.round++ {
		d.compact()
		d.importSurvivingFile()
		d.stopUploadsInsideATransaction()
		d.importDoomedFiles()
		imported := time.Now()
		before := d.catchUp()
		d.awaitCheckpoint(imported)

		d.cluster.LoseDisks()
		d.stopJob()
		report := d.restore()
		t.Logf("disaster %d: the logs end at %v; %d offsets are rewound to the checkpoint of %q",
			d.round, report.ends(), len(report.Rewinds), report.RewoundTo)
		survivors := d.noteLosses(before, report.ends())
		d.expectSurvivors("after the restore", survivors)
		d.firn("topic", "compact", changelog).Output(t)
		d.expectSurvivors("after compaction", survivors)
		if d.round%2 == 0 { // the export also meets a log that has no new record yet
			d.export()
		}

		d.startUploads()
		d.startJob()
		d.repeatImports()
		d.awaitMoreThanWasLost()
		d.expectEveryLineCounted()
		d.catchUp()
		d.expectTables()
	}
	d.compact()
	d.expectEveryLineCounted()
	d.awaitHealth()
}

// logEntry is a committed record. The value of a count is in decimal.
type logEntry struct {
	partitionOf
	offset     int64
	key, value string
}

func (e logEntry) String() string {
	return fmt.Sprintf("%s@%d %s=%.40s", e.partitionOf, e.offset, e.key, e.value)
}

func newLogEntry(topic string, partition int32, offset int64, key, value []byte) logEntry {
	entry := logEntry{partitionOf{topic, partition}, offset, string(key), string(value)}
	if topic == output || topic == changelog { // the changelog has a timestamp before the count
		entry.value = fmt.Sprint(binary.BigEndian.Uint64(value[len(value)-8:]))
	}
	return entry
}

// lostOffsets are offsets that were read, and that a restore has not brought back.
type lostOffsets struct {
	partitionOf
	from, end int64
}

// disasters is a cluster, its applications, and what they have seen.
type disasters struct {
	*doomedCluster
	round int

	application *process.Session
	stopWriter  func()

	lost   []lostOffsets
	reused []logEntry // records at those offsets that have been reported
	lines  []logEntry // all that the input has had in any catchUp

	stored   map[partitionOf]int64 // the offsets of the consumer that stores its own, without leader epochs
	consumed []logEntry            // by that consumer

	folder      string // of the plain export
	divergences int    // that it has reported
	misfits     int64  // of the plain export, as far as they are accepted

	files []importFile
}

func startDisasters(t *testing.T) *disasters {
	java(t, "256m", "WordCount") // skips early if it is missing
	icebergPython(t)
	d := &disasters{doomedCluster: startDoomedCluster(t), stored: map[partitionOf]int64{}, folder: t.TempDir()}
	partitions := fmt.Sprint(jobPartitions)
	d.firn("topic", "create", input, "-p", partitions,
		"-c", "firn.export.table="+managedTable, "-c", "firn.export.interval.ms=2000",
		"-c", "firn.export.max.misfits=-1").Output(t) // each disaster loses exported records
	d.firn("topic", "create", output, "-p", partitions).Output(t)
	d.firn("topic", "create", importTopic, "-p", "1", "-c", fmt.Sprint("segment.bytes=", importSegmentBytes)).Output(t)
	d.startUploads()
	d.startJob()
	d.expectEveryLineCounted()
	return d
}

func (d *disasters) errorf(format string, args ...any) {
	d.t.Helper()
	d.t.Errorf("disaster %d: %s", d.round, fmt.Sprintf(format, args...))
}

func (d *disasters) startJob() {
	d.startApplication()
	d.startWriter()
}

// startApplication starts the word count without local state.
func (d *disasters) startApplication() {
	d.application = java(d.t, "256m", "WordCount", d.brokers(d.t).Kafka, input, output, d.t.TempDir(), "classic").
		Start(d.t, func(context.Context, []byte) {})
}

// startWriter starts a producer of the input. Each line has a word that no other line has.
func (d *disasters) startWriter() {
	brokers, round := d.brokers(d.t), d.round
	client := brokers.Client(kgo.DefaultProduceTopic(input), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	ctx, cancel := context.WithCancel(d.t.Context())
	stopped := make(chan struct{})
	d.stopWriter = func() {
		cancel()
		client.Close()
		<-stopped
	}
	d.t.Cleanup(d.stopWriter)
	go func() {
		defer close(stopped)
		for i := 0; ; i++ {
			line := fmt.Sprintf("line-%d-%d often%d rarely%d", round, i, i%7, i%101)
			if err := client.ProduceSync(ctx, kgo.StringRecord(line)).FirstErr(); err != nil {
				if ctx.Err() == nil {
					d.t.Errorf("produce %q: %v", line, err)
				}
				return
			}
			<-time.After(40 * time.Millisecond)
		}
	}()
}

func (d *disasters) stopJob() {
	d.stopWriter()
	d.application.Kill()
}

// committed returns the committed records of some topics, in the order of each partition.
func (d *disasters) committed(topics ...string) []logEntry {
	d.t.Helper()
	args := append([]string{"consume", "--isolation", "read_committed", "-f", `%t %p %o %k{hex} %v{hex}\n`}, topics...)
	var entries []logEntry
	for line := range strings.Lines(d.firn(args...).Output(d.t)) {
		fields := strings.Split(line, " ")
		var partition int32
		var offset int64
		var key, value []byte
		_, err := fmt.Sscanf(fields[1]+" "+fields[2]+" "+fields[4], "%d %d %x", &partition, &offset, &value)
		if err != nil {
			d.t.Fatalf("%q: %v", line, err)
		}
		fmt.Sscanf(fields[3], "%x", &key) // null is empty
		entries = append(entries, newLogEntry(fields[0], partition, offset, key, value))
	}
	return entries
}

func entriesOf(entries []logEntry, topics ...string) []logEntry {
	return slices.DeleteFunc(slices.Clone(entries), func(e logEntry) bool { return !slices.Contains(topics, e.topic) })
}

// latest returns the last record of each key.
func latest(entries []logEntry) []logEntry {
	byKey := map[string]logEntry{}
	for _, entry := range entries {
		byKey[entry.key] = entry
	}
	return slices.Collect(maps.Values(byKey))
}

// compact compacts the changelog while the job runs, until a pass has removed records from the bucket.
func (d *disasters) compact() {
	d.t.Helper()
	before, removed := latest(d.committed(changelog)), d.removedFromTheBucket()
	awaitSuccess(d.t, func() error {
		d.firn("topic", "compact", changelog).Output(d.t)
		if d.removedFromTheBucket() == removed {
			return fmt.Errorf("compaction has removed no remote record of %s", changelog)
		}
		return nil
	})
	keys := func(entries []logEntry) (keys []string) {
		for _, entry := range entries {
			keys = append(keys, entry.key)
		}
		return keys
	}
	if gone := lacking(keys(d.committed(changelog)), keys(before)); len(gone) > 0 {
		d.errorf("compaction has removed %d of %d keys, such as %s", len(gone), len(before), gone[0])
	}
}

// removedFromTheBucket counts the records that remote compaction has removed since the nodes started.
func (d *disasters) removedFromTheBucket() (removed int64) {
	type pass struct {
		Copy string `json:"copy"`
		Read int64  `json:"records_read"`
		Kept int64  `json:"records_kept"`
	}
	for _, node := range d.cluster.Nodes {
		for line := range strings.Lines(node.Log()) {
			if !strings.Contains(line, `"compacted log"`) {
				continue
			}
			if p := decodeJSON[pass](d.t, line); p.Copy == "remote" {
				removed += p.Read - p.Kept
			}
		}
	}
	return removed
}

// stopUploadsInsideATransaction stops the uploads where a remote log of the changelog ends with a committed record,
// whose marker is therefore only on the disks.
func (d *disasters) stopUploadsInsideATransaction() {
	d.t.Helper()
	awaitSuccess(d.t, func() error {
		d.stopUploads()
		ends := d.awaitUploads()
		isLast := func(e logEntry) bool { return e.offset+1 == ends[e.partitionOf] }
		if slices.ContainsFunc(d.committed(changelog), isLast) {
			return nil
		}
		d.startUploads()
		<-time.After(uploadInterval)
		return fmt.Errorf("no remote log of %s ends inside a committed transaction: %v", changelog, ends)
	})
}

// noteLosses returns the records that a restore has brought back. Every partition must have lost some.
func (d *disasters) noteLosses(before []logEntry, ends map[partitionOf]int64) (survivors []logEntry) {
	d.t.Helper()
	seen := map[partitionOf]int64{}
	for _, entry := range before {
		seen[entry.partitionOf] = entry.offset + 1
		if entry.offset < ends[entry.partitionOf] {
			survivors = append(survivors, entry)
		}
	}
	for _, p := range partitionsOf(jobTopics...) {
		if seen[p] <= ends[p] {
			d.t.Fatalf("%s has lost nothing that was read: it ends at %d, and was read up to %d", p, ends[p], seen[p])
		}
		d.lost = append(d.lost, lostOffsets{p, ends[p], seen[p]})
	}
	return survivors
}

func partitionsOf(topics ...string) (all []partitionOf) {
	for _, topic := range topics {
		for partition := range int32(jobPartitions) {
			all = append(all, partitionOf{topic, partition})
		}
	}
	return all
}

// expectSurvivors compares the restored topics with what they had before.
func (d *disasters) expectSurvivors(when string, survivors []logEntry) {
	d.t.Helper()
	restored := d.committed(jobTopics...)
	for _, topic := range jobTopics {
		got, want := entriesOf(restored, topic), entriesOf(survivors, topic)
		if topic == changelog {
			got, want = latest(got), latest(want)
		}
		if gone := lacking(got, want); len(gone) > 0 {
			d.errorf("%s, %s lacks %d of %d committed records, such as %v", when, topic, len(gone), len(want), gone[0])
		}
		if extra := lacking(want, got); len(extra) > 0 {
			d.errorf("%s, %s has %d aborted or replaced records, such as %v", when, topic, len(extra), extra[0])
		}
	}
}

// awaitMoreThanWasLost waits until the logs have grown past all offsets that were read. From then on, a reused offset
// is no error for a reader.
func (d *disasters) awaitMoreThanWasLost() {
	d.t.Helper()
	client := d.brokers(d.t).Client()
	defer client.Close()
	awaitSuccess(d.t, func() error {
		stable := d.listOffsets(kadm.NewClient(client).ListCommittedOffsets)
		for p, offset := range d.stored {
			if stable[p] <= offset {
				return fmt.Errorf("%s is stable up to %d, and was read up to %d", p, stable[p], offset)
			}
		}
		return nil
	})
}

// expectEveryLineCounted checks that the job has skipped no input. After a rewind it counts some lines twice.
func (d *disasters) expectEveryLineCounted() {
	d.t.Helper()
	lines := d.committed(input)
	d.awaitJob()
	results := d.committed(output, changelog)
	written := map[string]int{}
	for _, line := range lines {
		for word := range strings.FieldsSeq(line.value) {
			written[word]++
		}
	}
	for _, topic := range []string{output, changelog} {
		behind := maps.Clone(written)
		for _, entry := range latest(entriesOf(results, topic)) {
			if decodeJSON[int](d.t, entry.value) >= written[entry.key] {
				delete(behind, entry.key)
			}
		}
		if len(behind) > 0 {
			d.errorf("in %s, %d of %d words are missing or have too low a count, such as %s",
				topic, len(behind), len(written), slices.Min(slices.Collect(maps.Keys(behind))))
		}
	}
}

// awaitJob waits until the job has counted new lines that lead from each partition of the input to each of the output.
func (d *disasters) awaitJob() {
	d.t.Helper()
	client := d.brokers(d.t).Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ConsumeTopics(output),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer client.Close()
	ctx, cancel := context.WithTimeout(d.t.Context(), patience)
	defer cancel()
	awaited := map[string]bool{}
	for partition := range int32(jobPartitions) {
		words := make([]string, 32)
		for i := range words {
			words[i] = fmt.Sprintf("last-%d-%d-%d", d.round, partition, i)
			awaited[words[i]] = true
		}
		line := &kgo.Record{Topic: input, Partition: partition, Value: []byte(strings.Join(words, " "))}
		if err := client.ProduceSync(ctx, line).FirstErr(); err != nil {
			d.t.Fatal(err)
		}
	}
	for len(awaited) > 0 {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			d.t.Fatalf("the job has not counted %d new words: %v", len(awaited), err)
		}
		fetches.EachRecord(func(r *kgo.Record) { delete(awaited, string(r.Key)) })
	}
}
