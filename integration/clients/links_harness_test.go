//go:build integration

package clients

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	batches "github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/launch"
	"github.com/firnlog/firn/integration/process"
)

// migration is a node of Apache Kafka, and a firn cluster that copies it through the link "old".
type migration struct {
	*testing.T
	kafka          launch.Kafka
	broker         *launch.Broker
	nodes          []*process.Node
	source, target linkSide
	login          []string // the flags of `firn link`, if the target requires authentication
}

// linkSide is a cluster as its clients see it.
type linkSide struct {
	*process.Node
	m     *migration
	admin *kadm.Client
}

// linkSettings are for both clusters.
func linkSettings() []string {
	return append(groupSettings(), "offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
		"broker.session.timeout.ms=4000", "broker.heartbeat.interval.ms=500", "auto.create.topics.enable=false",
		"group.consumer.session.timeout.ms=45000")
}

func startMigration(t *testing.T, member launch.Member, settings ...string) *migration {
	m := &migration{T: t, kafka: launch.Kafka{
		Lib: process.Program(t, "FIRN_KAFKA_LIB", filepath.Join("..", "..", ".cache", "kafka")),
		Dir: t.TempDir(), CPU: launch.AnyCPU, Member: member,
		Java: []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx768m"},
		Settings: slices.Concat(linkSettings(), settings, []string{
			"offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
			"log.cleaner.backoff.ms=200", "log.cleaner.dedupe.buffer.size=4000000",
		}),
	}}
	m.startKafka()
	m.source = m.side(m.broker.Address)
	return m
}

func (m *migration) startKafka() {
	var err error
	m.broker, err = m.kafka.Start(m.Context())
	m.must(err)
	m.Cleanup(m.broker.Kill)
}

// serveTarget starts a target of one node.
func (m *migration) serveTarget(settings ...string) {
	node := process.Serve(m, process.Options{Set: slices.Concat(linkSettings(), settings, []string{"firn.link.poll.ms=1000"})})
	m.nodes, m.target = []*process.Node{node}, m.side(node.Kafka)
}

func (m *migration) side(brokers string) linkSide {
	node := process.Other(m, brokers)
	return linkSide{node, m, kadm.NewClient(node.Client(kgo.MetadataMinAge(50 * time.Millisecond)))}
}

func (m *migration) must(errs ...error) {
	m.Helper()
	if err := errors.Join(errs...); err != nil {
		m.Fatal(err)
	}
}

// await repeats an attempt until it succeeds. If it never does, the test fails with its last error.
func (m *migration) await(what string, attempt func() error) {
	m.Helper()
	var err error
	defer func() {
		if err != nil {
			m.Log(err)
		}
	}()
	process.Eventually(m, what, func(context.Context) bool {
		err = attempt()
		return err == nil
	})
}

func (m *migration) link(verb string, args ...string) process.Command {
	return m.target.CLI(slices.Concat([]string{"link", verb, "old"}, args, m.login)...)
}

// check runs `firn link check`, and returns the report and the names in each finding, by "SEVERITY CODE".
func (m *migration) check(args ...string) (report view.LinkCheck, findings map[string]string) {
	m.Helper()
	result := m.link("check", append(args, "-f", "json")...).Run(m)
	if err := json.Unmarshal([]byte(result.Stdout), &report); err != nil {
		m.Fatalf("link check: %v: %+v", err, result)
	}
	findings = map[string]string{}
	for _, f := range report.Findings {
		findings[f.Severity+" "+f.Code] = strings.Join(f.Names, " ")
	}
	return report, findings
}

func (m *migration) awaitStatus(what string, holds func(view.Link) bool) {
	m.Helper()
	m.await(what, func() error {
		var status view.Link
		if _, body := m.nodes[0].Get(view.PathLinks + "/old"); json.Unmarshal([]byte(body), &status) != nil || !holds(status) {
			return errors.New(body)
		}
		return nil
	})
}

func (m *migration) sourceLog(topic string, partition int32) string {
	return filepath.Join(m.kafka.Dir, "logs", fmt.Sprint(topic, "-", partition))
}

// logBytes returns the batches in the segment files of a directory, from the one that contains an offset.
func logBytes(dir string, from int64) (log []byte) {
	files, _ := filepath.Glob(filepath.Join(dir, "*.log"))
	for _, file := range files {
		data, _ := os.ReadFile(file) // the cleaner may have replaced it, and the caller retries
		for batch, rest, err := batches.Next(data); err == nil; batch, rest, err = batches.Next(rest) {
			if batch.NextOffset() > from {
				log = append(log, batch...)
			}
		}
	}
	return log
}

// awaitLogs waits until the files of every replica match Kafka's, as bytes.Equal or bytes.HasPrefix.
func (m *migration) awaitLogs(match func(ours, kafkas []byte) bool, topics ...string) {
	m.Helper()
	for _, topic := range topics {
		for partition, start := range m.source.offsets((*kadm.Client).ListStartOffsets, topic) {
			dir := m.sourceLog(topic, int32(partition))
			for _, node := range m.nodes {
				m.await(filepath.Base(dir)+" is copied", func() error {
					want, got := logBytes(dir, start), logBytes(filepath.Join(node.Dir, "log", filepath.Base(dir)), start)
					if len(want) == 0 || !match(got, want) {
						_, status := node.Get(view.PathLinks)
						return fmt.Errorf("%d bytes on %s differ from Kafka's %d: %s", len(got), node.Kafka, len(want), status)
					}
					return nil
				})
			}
		}
	}
}

// awaitCopies waits for equal logs, and compares what consumers read from them.
func (m *migration) awaitCopies(topics ...string) {
	m.Helper()
	m.awaitLogs(bytes.Equal, topics...)
	for _, topic := range topics {
		want := m.source.read(topic)
		m.await(topic+" has the same records", func() error { return differs(m.target.read(topic), want) })
	}
}

func differs(got, want any) error {
	if fmt.Sprint(got) != fmt.Sprint(want) {
		return fmt.Errorf("got %v, want %v", got, want)
	}
	return nil
}

// offsets lists an offset for each partition.
func (s linkSide) offsets(list func(*kadm.Client, context.Context, ...string) (kadm.ListedOffsets, error), topic string) (offsets []int64) {
	s.m.Helper()
	s.m.await("the offsets of "+topic+" are listed", func() error {
		listed, err := list(s.admin, s.m.Context(), topic)
		offsets = make([]int64, len(listed[topic]))
		for partition := range offsets {
			offsets[partition] = listed[topic][int32(partition)].Offset
		}
		return errors.Join(err, listed.Error(), differs(len(offsets) > 0, true))
	})
	return offsets
}

// read returns the committed values of each partition.
func (s linkSide) read(topic string) [][]string {
	s.m.Helper()
	next, ends := s.offsets((*kadm.Client).ListStartOffsets, topic), s.offsets((*kadm.Client).ListCommittedOffsets, topic)
	client := s.Client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.m.Context(), patience)
	defer cancel()
	values := make([][]string, len(ends))
	for !slices.EqualFunc(next, ends, func(next, end int64) bool { return next >= end }) {
		fetches := client.PollFetches(ctx)
		s.m.must(fetches.Err())
		for _, r := range fetches.Records() {
			next[r.Partition] = r.Offset + 1
			if !r.Attrs.IsControl() {
				values[r.Partition] = append(values[r.Partition], string(r.Value))
			}
		}
	}
	return values
}

func (s linkSide) producer(options ...kgo.Opt) *kgo.Client {
	return s.Client(append(options, kgo.MetadataMinAge(50*time.Millisecond), kgo.UnknownTopicRetries(-1), kgo.RecordDeliveryTimeout(patience))...)
}

// write sends a batch for each word with a new idempotent producer. The word is the key and the value.
func (s linkSide) write(topic, words string, options ...kgo.Opt) {
	s.m.Helper()
	client := s.producer(options...)
	defer client.Close()
	s.send(client, topic, words)
}

func (s linkSide) send(client *kgo.Client, topic, words string) {
	s.m.Helper()
	for word := range strings.FieldsSeq(words) {
		s.m.must(client.ProduceSync(s.m.Context(), &kgo.Record{Topic: topic, Key: []byte(word), Value: []byte(word)}).FirstErr())
	}
}

// begin writes in a transaction, and returns the function that ends it.
func (s linkSide) begin(topic, words string) (end func(commit kgo.TransactionEndTry)) {
	client := s.producer(kgo.TransactionalID(words), kgo.TransactionTimeout(10*time.Minute))
	s.m.must(client.BeginTransaction())
	s.send(client, topic, words)
	return func(commit kgo.TransactionEndTry) { s.m.must(client.EndTransaction(s.m.Context(), commit)) }
}

func (s linkSide) commit(group, topic string, offset int64, epoch int32) {
	s.m.Helper()
	s.m.await(group+" commits", func() error {
		return s.admin.CommitAllOffsets(s.m.Context(), group, kadm.Offsets{topic: {0: {Topic: topic, At: offset, LeaderEpoch: epoch}}})
	})
}

// committed returns a group's offsets, ordered by topic and partition.
func (s linkSide) committed(group string) (offsets []int64) {
	s.m.Helper()
	s.m.await("the offsets of "+group+" are fetched", func() error {
		fetched, err := s.admin.FetchOffsets(s.m.Context(), group)
		offsets = nil
		for _, commit := range fetched.Sorted() {
			offsets = append(offsets, commit.At)
		}
		return errors.Join(err, fetched.Error())
	})
	return offsets
}
