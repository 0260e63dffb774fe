//go:build release && linux

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
)

// fillInterrupted stores the content of the archive called interrupted.
func (s *site) fillInterrupted() {
	s.start(s.ids())
	s.awaitVoters(s.size)
	s.fillElected()
	s.create(columnsTopic, "firn.index=value:visitor.id", "local.retention.ms=1000", "max.message.bytes=8388608")
	s.writeVisits(columnsTopic, indexedVisits)
	s.fillBlockedTables()
	s.awaitInBucket(s.user, 1)
	s.expectColumns()
	s.fillOutcome()

	s.createOn(1, journaledTopic, "-c remote.storage.enable=false")
	s.send(journaledTopic, firstValue)
	s.send(journaledTopic, lastValue)
}

// createOn creates a topic whose only replica is on a node.
func (s *site) createOn(id int, topic, flags string) {
	s.t.Helper()
	s.firn("", fmt.Sprint("topic create ", topic, " --replica-assignment ", id, " -c retention.ms=-1 ", flags))
}

// writeVisits writes one batch, so that they share a segment.
func (s *site) writeVisits(topic string, count int) {
	s.t.Helper()
	producer, err := kgo.NewClient(kgo.SeedBrokers(s.broker), kgo.DefaultProduceTopic(topic), kgo.ManualFlushing(),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(8<<20), kgo.UnknownTopicRetries(-1))
	must(s.t, err)
	defer producer.Close()
	var first kgo.FirstErrPromise
	for n, value := range visits(count) {
		headers := []kgo.RecordHeader{{Key: "companion", Value: fmt.Append(nil, "visitor-", n+1)}}
		producer.Produce(s.t.Context(), &kgo.Record{Value: []byte(value), Headers: headers}, first.Promise())
	}
	must(s.t, errors.Join(producer.Flush(s.t.Context()), first.Err()))
}

func (s *site) fillElected() {
	s.createOn(3, electedTopic, "")
	s.writeOldValues(electedTopic)
	s.awaitInBucket(s.user, 1)
	s.stop(3)
	must(s.t, os.RemoveAll("3/data/log"))
	s.start([]int{3})
	s.firn("", "cluster elect-leaders --unclean "+electedTopic+":0")
	s.awaitReplicas()
}

// fillBlockedTables makes three tables fail, and then gives them work.
func (s *site) fillBlockedTables() {
	s.create(byFieldTopic)
	s.writeVisits(byFieldTopic, fewVisits)
	s.writeTopic(byOffsetTopic)
	s.create(overdueTopic, "firn.undo.ms=1000")
	s.send(overdueTopic, firstValue)
	for topic, values := range map[string][]string{
		byFieldTopic: visits(fewVisits), byOffsetTopic: oldValues(byOffsetTopic), overdueTopic: {firstValue},
	} {
		s.firn("", "topic alter "+topic+" -c firn.export.table=old."+topic+" -c firn.export.interval.ms=1000")
		s.expectTable(topic, values)
	}
	s.stop(s.ids()...)
	must(s.t, errors.Join(os.Rename(formerWarehouse, blockedWarehouse), os.WriteFile(formerWarehouse, nil, 0o644)))
	s.start(s.ids())
	s.awaitReplicas()

	s.writeOldValues(overdueTopic)
	s.alterTopic(overdueTopic, "retention.ms", "1000")
	s.expectOverdueKept()

	s.firn(fmt.Sprintf("visitor-%d\n", erasedVisitor),
		"erase "+byFieldTopic+" --field visitor.id --header companion --values -")
	s.firn(fmt.Sprintf("0:%d\n", erasedOffset), "erase "+byOffsetTopic+" --offsets -")
	awaitShown(s, 1, view.PathErasures, "both erasures wait for their tables", func(all view.Erasures) bool {
		return len(all.Erasures) == 2 && !slices.ContainsFunc(all.Erasures, func(e view.Erasure) bool {
			return e.State != "confirming"
		})
	})
}

// fillOutcome commits a transaction whose topic was deleted while its only replica was down. The producer's next
// transaction makes the coordinator forget that.
func (s *site) fillOutcome() {
	s.createOn(3, outcomeTopic, "")
	s.writeOldValues(outcomeTopic)
	s.awaitInBucket(s.user, 1)
	s.create(ledgerTopic)
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	producer := s.begin("a")
	must(s.t, producer.ProduceSync(ctx, &kgo.Record{Topic: outcomeTopic, Value: []byte(lastValue)}).FirstErr())
	s.stop(3)
	s.firn("", "topic delete "+outcomeTopic)
	must(s.t, producer.EndTransaction(ctx, kgo.TryCommit))
	must(s.t, s.begin("b").EndTransaction(ctx, kgo.TryAbort))
	s.awaitCheckpoints(s.nodes[1].HTTP)
}
