//go:build integration

package readreplica

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/broker/share/window"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/attach"
	"github.com/firnlog/firn/tiering/erase"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/restore"
)

const earliest = "share.auto.offset.reset=earliest"

// worker is a member of the share group "workers" on the topic "orders". It sends requests only when told to.
type worker struct {
	*host
	conn *kgo.Client
}

func (h *host) worker(groupSettings ...string) worker {
	h.Helper()
	k := worker{h, h.Client()}
	for _, setting := range groupSettings {
		name, value, _ := strings.Cut(setting, "=")
		request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
		}}}
		response, err := request.RequestWith(h.Ctx(), k.conn)
		h.Must(err)
		h.Must(kerr.ErrorForCode(response.Resources[0].ErrorCode))
	}
	return k
}

// take acquires and acknowledges the records of one fetch, and returns them as OFFSET:VALUE.
func (k worker) take(records int32, ack int8) (taken []string) {
	k.Helper()
	join := kmsg.ShareGroupHeartbeatRequest{GroupID: "workers", MemberID: "m", SubscribedTopicNames: []string{"orders"}}
	joined, err := join.RequestWith(k.Ctx(), k.conn)
	k.Must(err)
	k.Must(kerr.ErrorForCode(joined.ErrorCode))
	topic, _ := k.Image().TopicInfo("orders")
	request := kmsg.ShareFetchRequest{
		GroupID: &join.GroupID, MemberID: &join.MemberID, MaxWaitMillis: 500, MaxBytes: 1 << 20, MaxRecords: records,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: topic.ID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
	}
	send := func() kmsg.ShareFetchResponseTopicPartition {
		response, err := request.RequestWith(k.Ctx(), k.conn.Broker(int(k.partition().Leader)))
		k.Must(err)
		k.Must(kerr.ErrorForCode(response.ErrorCode))
		p := response.Topics[0].Partitions[0]
		k.Must(kerr.ErrorForCode(p.ErrorCode), kerr.ErrorForCode(p.AcknowledgeErrorCode))
		return p
	}
	fetched, acks := send(), &request.Topics[0].Partitions[0].AcknowledgementBatches
	for _, r := range fetched.AcquiredRecords {
		*acks = append(*acks, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
			FirstOffset: r.FirstOffset, LastOffset: r.LastOffset, AcknowledgeTypes: []int8{ack},
		})
	}
	request.ShareSessionEpoch, request.MaxRecords = 1, 0
	send()
	decoded, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{},
		&kmsg.FetchResponseTopicPartition{RecordBatches: fetched.Records}, machine.Decompressor(), nil)
	for _, r := range decoded.Records {
		taken = append(taken, fmt.Sprintf("%d:%s", r.Offset, r.Value))
	}
	return taken
}

// drain accepts all available records.
func (k worker) drain() string {
	k.Helper()
	var all []string
	for {
		taken := k.take(100, window.Accept)
		all = append(all, taken...)
		if len(taken) == 0 {
			return strings.Join(all, " ")
		}
	}
}

func (k worker) startOffset() int64 {
	k.Helper()
	request := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "workers"}}}
	response, err := request.RequestWith(k.Ctx(), k.conn.SeedBrokers()[0])
	k.Must(err)
	return response.Groups[0].Topics[0].Partitions[0].StartOffset
}

// Share groups and read replica: a new group starts at its start offset at the source, so records finished above it
// come again. Elections in either cluster repeat no confirmed record.
func TestShareGroupsRepeatNothingAfterElectionsInEitherCluster(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a")
		r := w.member(1).start()
		r.worker(earliest)
		consumer := r.Client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("orders"))
		w.Equal("records", w.Poll(consumer), "0:a")
		w.member(2).start()
		for i, leader := range []int32{2, 1, 2, 1} {
			moved, err := r.Admin().AlterPartitionAssignments(w.Ctx(), map[string]map[int32][]int32{"orders": {0: {leader}}})
			w.Must(err, moved.Error())
			w.Equal("records after an election", w.Poll(consumer), "")
			if i == 2 {
				w.source.NewEpoch()
			}
			w.source.Write("orders", 0, "b")
			w.Eventually("the end offset", func() any { return r.partition().Tier.End }, i+2) // before the lock expires
			w.Equal("new records", w.Poll(consumer), fmt.Sprint(i+1, ":b"))
		}
	})
}

func TestShareGroupsGetTheRecordsThatReuseOffsetsAtTheSource(t *testing.T) {
	runWithBothRestores(t, func(w *world, options firn.RestoreOptions) {
		w.orders("a")
		topic, _ := w.source.Image().TopicInfo("orders")
		w.source.Bucket.SetRules(rejectCheckpoints()...)
		w.upload("b c")
		w.source.Stop()
		k := w.replica().worker(earliest)
		w.Equal("records", k.drain(), "0:a 1:b 2:c")
		w.keepFirstSegment(topic.ID)
		next := w.restoreSource(options)
		w.upload("x y", "z")
		w.Equal("records after the source's restore", k.drain(), fmt.Sprintf("%d:x %d:y %d:z", next, next+1, next+2))
	})
}

// Share groups and restore of a read replica or its source: the state stays, except at offsets that the source has
// lost, also if both are restored.
func TestShareGroupsSkipNothingIfAReplicaAndItsSourceAreBothRestored(t *testing.T) {
	runWithBothRestores(t, func(w *world, options firn.RestoreOptions) {
		w.orders("a")
		topic, _ := w.source.Image().TopicInfo("orders")
		w.source.Bucket.SetRules(rejectCheckpoints()...)
		w.upload("b c")
		w.source.Stop()
		own, settings := objectstore.NewMemory(), []string{"firn.object.store=s3://own", "firn.attach=" + sourceURL}
		r := w.newHost("replica", own, settings...).start()
		settle()
		replica := r.Image().ClusterID
		r.Stop()
		r = w.newHost("restored-replica", own, settings...).restore(replica)
		settle()
		k := r.worker(earliest)
		w.Equal("records", k.drain(), "0:a 1:b 2:c")

		w.seen.SetRules(reject("/meta/")) // the replica never sees the shorter log
		w.keepFirstSegment(topic.ID)
		w.restoreSource(options)
		w.upload("x y z")
		w.seen.SetRules()
		settle()
		w.Equal("records after the source's restore", "0:a "+k.drain(), w.source.Read("orders"))
		r.NewEpoch()
		w.Equal("records after an election", r.worker().drain(), "")
	})
}

func TestAShareGroupStartsAtItsStartOffsetAtTheSource(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a b c d")
		atSource := w.source.worker(earliest)
		w.Equal("records at the source", atSource.take(1, window.Accept), "[0:a]")
		settle()
		k := w.replica().worker()
		w.Equal("records at the replica", k.take(1, window.Accept), "[1:b]")
		atSource.drain()
		settle()
		k.NewEpoch()
		w.Equal("records after the source's group has moved on", k.worker().drain(), "2:c 3:d")
	})
}

func TestAShareGroupTakesNoCommittedOffsetsFromTheSource(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a b")
		w.source.Commit("workers", "orders", 0, 1)
		settle()
		k := w.replica().worker()
		k.drain()
		w.Equal("committed offsets", k.Committed("workers"), "[]")
	})
}

func TestARestoreOfAReplicaKeepsItsShareGroups(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a b c")
		own, settings := objectstore.NewMemory(), []string{"firn.object.store=s3://own", "firn.attach=" + sourceURL}
		r := w.newHost("replica", own, settings...).start()
		w.Equal("records", r.worker(earliest).take(2, window.Accept), "[0:a 1:b]")
		settle()
		cluster := r.Image().ClusterID
		r.Stop()
		plan, err := restore.MakePlan(w.Ctx(), restore.Options{Bucket: own, RewindGroups: true, RewindTo: time.UnixMilli(1)})
		w.Must(err)
		r = w.newHost("restored", own, settings...).restore(cluster)
		settle()
		w.Equal("records after the restore", r.worker().drain(), "2:c")
		w.Equal("what --rewind-groups would do", plan.Rewinds, "[{workers orders 0 2 0}]")
	})
}

func TestAShareGroupStartsAgainAfterADetachBetweenTwoHeartbeats(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a")
		k := w.replica("firn.attach=").worker(earliest)
		for range 2 {
			status, err := k.attachments().Attach(w.Ctx(), attach.Request{URL: sourceURL})
			w.Must(err)
			w.Equal("records", k.drain(), "0:a")
			w.Must(k.attachments().Detach(w.Ctx(), status.Cluster))
			time.Sleep(time.Second)
		}
	})
}

// Share groups and detach: the state is deleted, and the group starts again if the topic returns. If its coordinator
// was down until then, it continues with its old state.
func TestAShareGroupContinuesIfItsCoordinatorMissedADetach(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a")
		r, coordinator := w.member(1), w.member(2)
		for _, h := range []*host{r, coordinator} {
			h.Settings = append(h.Settings, "firn.attach=", "offsets.topic.replication.factor=1")
			h.start()
		}
		move := func(topic string, broker int32) {
			moved, err := r.Admin().AlterPartitionAssignments(w.Ctx(), map[string]map[int32][]int32{topic: {0: {broker}}})
			w.Must(err, moved.Error())
			time.Sleep(5 * time.Second)
		}
		status, err := r.attachments().Attach(w.Ctx(), attach.Request{URL: sourceURL})
		w.Must(err)
		for _, broker := range []int32{2, 1, 2, 1} {
			move("orders", broker)
		}
		w.Equal("records", r.worker(earliest).drain(), "0:a")
		move("__consumer_offsets", 2)
		coordinator.Stop()
		w.Must(r.attachments().Detach(w.Ctx(), status.Cluster))
		_, err = r.attachments().Attach(w.Ctx(), attach.Request{URL: sourceURL})
		w.Must(err)
		coordinator.start()
		w.upload("b")
		w.Equal("records after the new attachment", r.worker().drain(), "1:b")
	})
}

func TestAnAttachedDeadLetterTopicDoesNotBlockAShareGroup(t *testing.T) {
	run(t, func(w *world) {
		w.MayEndWith("dead_letters_dropped")
		w.source.create("dlq.source", 1, "errors.deadletterqueue.group.enable=true")
		w.orders("a b")
		r := w.replica()
		r.create("dlq.own", 1, "errors.deadletterqueue.group.enable=true")
		for i, topic := range []string{"dlq.own", "dlq.source"} {
			k := r.worker(earliest, "errors.deadletterqueue.copy.record.enable=true", "errors.deadletterqueue.topic.name="+topic)
			k.take(1, window.Reject)
			settle()
			w.Equal("start offset with "+topic, k.startOffset(), i+1)
		}
		w.Equal("dead letters", r.Read("dlq.own"), "0:a")
	})
}

// eraseKey starts an erasure in the topic "orders".
func (h *host) eraseKey(key string) {
	h.Helper()
	keys, _, err := keylist.Read(strings.NewReader(key+"\n"), keylist.Text, nil)
	h.Must(err)
	_, err = h.Inspect().Eraser().Start(h.Ctx(), erase.Request{Topic: "orders", List: keys})
	h.Must(err)
}

// Share groups and erasure: erased records count as finished, also those in the leader's memory. A read replica may
// deliver them for 5 s after its next checkpoint.
func TestShareGroupsGetNoErasedRecordsFromTheLeadersMemory(t *testing.T) {
	run(t, func(w *world) {
		w.source.create("orders", 1, "local.retention.ms=1000")
		w.upload(strings.Repeat("a ", 30) + "secret b secret")
		time.Sleep(time.Minute)
		k := w.source.worker(earliest)
		taken := k.take(1, window.Accept)
		k.eraseKey("s")
		for range 25 {
			if k.Image().Erasures[0].Stage < image.ErasureCollecting {
				time.Sleep(300 * time.Millisecond)
				taken = append(taken, k.take(1, window.Accept)...)
			}
		}
		w.Equal("stage", k.Image().Erasures[0].Stage, image.ErasureCollecting)
		k.Write("orders", 0, "c")
		w.Equal("the last records", append(taken, strings.Fields(k.drain())...)[29:], "[29:a 31:b 33:c]")
	})
}

// Dead letters and erasure: their copies stay. The receipt names up to 100 topics that have
// errors.deadletterqueue.group.enable set.
func TestTheReceiptNamesDeadLetterTopics(t *testing.T) {
	run(t, func(w *world) {
		w.source.create("dlq.orders", 1, "errors.deadletterqueue.group.enable=true")
		w.source.create("other", 1)
		w.orders("a")
		w.source.eraseKey("a")
		time.Sleep(w.Takes(2*time.Minute, 30*time.Minute))
		img := w.source.Image()
		w.Equal("stage", img.Erasures[0].Stage, image.ErasureDone)
		unreached := erase.Describe(img, img.Erasures[0]).Receipt.Unreached
		if !slices.Contains(unreached, "the dead-letter topics of share groups: dlq.orders") {
			w.Errorf("the receipt names %q", unreached)
		}
	})
}
