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

	"github.com/firnlog/firn/broker/share/window"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node"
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
	k := worker{h, h.client()}
	for _, setting := range groupSettings {
		name, value, _ := strings.Cut(setting, "=")
		request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
		}}}
		response, err := request.RequestWith(h.ctx(), k.conn)
		h.must(err)
		h.must(kerr.ErrorForCode(response.Resources[0].ErrorCode))
	}
	return k
}

// take acquires and acknowledges the records of one fetch, and returns them as OFFSET:VALUE.
func (k worker) take(records int32, ack int8) (taken []string) {
	k.Helper()
	join := kmsg.ShareGroupHeartbeatRequest{GroupID: "workers", MemberID: "m", SubscribedTopicNames: []string{"orders"}}
	joined, err := join.RequestWith(k.ctx(), k.conn)
	k.must(err)
	k.must(kerr.ErrorForCode(joined.ErrorCode))
	topic, _ := k.image().Heading("orders")
	request := kmsg.ShareFetchRequest{
		GroupID: &join.GroupID, MemberID: &join.MemberID, MaxWaitMillis: 500, MaxBytes: 1 << 20, MaxRecords: records,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: topic.ID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
	}
	send := func() kmsg.ShareFetchResponseTopicPartition {
		response, err := request.RequestWith(k.ctx(), k.conn.Broker(int(k.partition().Leader)))
		k.must(err)
		k.must(kerr.ErrorForCode(response.ErrorCode))
		p := response.Topics[0].Partitions[0]
		k.must(kerr.ErrorForCode(p.ErrorCode), kerr.ErrorForCode(p.AcknowledgeErrorCode))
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
		if all = append(all, taken...); len(taken) == 0 {
			return strings.Join(all, " ")
		}
	}
}

func (k worker) startOffset() int64 {
	k.Helper()
	request := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "workers"}}}
	response, err := request.RequestWith(k.ctx(), k.conn.SeedBrokers()[0])
	k.must(err)
	return response.Groups[0].Topics[0].Partitions[0].StartOffset
}

func TestShareGroupsRepeatNothingAfterElectionsInEitherCluster(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a")
		r := w.member(1).start()
		r.worker(earliest)
		consumer := r.client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("orders"))
		w.equal("records", w.poll(consumer), "0:a")
		w.member(2).start()
		for i, leader := range []int32{2, 1, 2, 1} {
			moved, err := r.admin().AlterPartitionAssignments(w.ctx(), map[string]map[int32][]int32{"orders": {0: {leader}}})
			w.must(err, moved.Error())
			w.equal("records after an election", w.poll(consumer), "")
			if i == 2 {
				w.source.newEpoch()
			}
			w.upload("b")
			w.equal("new records", w.poll(consumer), fmt.Sprint(i+1, ":b"))
		}
	})
}

func TestShareGroupsGetTheRecordsThatReuseOffsetsAtTheSource(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a")
		topic, _ := w.source.image().Heading("orders")
		cluster := w.source.image().ClusterID
		w.source.own.SetRules(refuse("/meta/"))
		w.upload("b c")
		w.source.stop()
		k := w.replica().worker(earliest)
		w.equal("records", k.drain(), "0:a 1:b 2:c")
		w.withhold(w.keys(topic.ID.Hex())[1:]...)
		w.source = w.newSource("restored", w.bucket).restore(cluster)
		w.upload("x y", "z")
		w.equal("records after the source's restore", k.drain(), "1:x 2:y 3:z")
	})
}

func TestAShareGroupStartsAtItsStartOffsetAtTheSource(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a b c d")
		atSource := w.source.worker(earliest)
		w.equal("records at the source", atSource.take(1, window.Accept), "[0:a]")
		settle()
		k := w.replica().worker()
		w.equal("records at the replica", k.take(1, window.Accept), "[1:b]")
		atSource.drain()
		settle()
		k.newEpoch()
		w.equal("records after the source's group has moved on", k.worker().drain(), "2:c 3:d")
	})
}

func TestAShareGroupTakesNoCommittedOffsetsFromTheSource(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a b")
		w.source.commit("workers", "orders", 0, 1)
		settle()
		k := w.replica().worker()
		k.drain()
		w.equal("committed offsets", k.committed("workers"), "[]")
	})
}

func TestARestoreOfAReplicaKeepsItsShareGroups(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a b c")
		own, settings := objectstore.NewMemory(), []string{"firn.object.store=s3://own", "firn.attach=" + sourceURL}
		r := w.newHost("replica", own, settings...).start()
		w.equal("records", r.worker(earliest).take(2, window.Accept), "[0:a 1:b]")
		settle()
		cluster := r.image().ClusterID
		r.stop()
		plan, err := restore.MakePlan(w.ctx(), restore.Options{Bucket: own, RewindGroups: true, RewindTo: time.UnixMilli(1)})
		w.must(err)
		r = w.newHost("restored", own, settings...).restore(cluster)
		settle()
		w.equal("records after the restore", r.worker().drain(), "2:c")
		w.equal("what --rewind-groups would do", plan.Rewinds, "[{workers orders 0 2 0}]")
	})
}

func TestAShareGroupStartsAgainAfterADetachBetweenTwoHeartbeats(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a")
		k := w.replica("firn.attach=").worker(earliest)
		for range 2 {
			status, err := k.attachments().Attach(w.ctx(), attach.Request{URL: sourceURL})
			w.must(err)
			w.equal("records", k.drain(), "0:a")
			w.must(k.attachments().Detach(w.ctx(), status.Cluster))
			time.Sleep(time.Second)
		}
	})
}

func TestAnAttachedDeadLetterTopicDoesNotBlockAShareGroup(t *testing.T) {
	run(t, func(w *world) {
		w.source.create("dlq.source", 1, "errors.deadletterqueue.group.enable=true")
		w.orders("a b")
		r := w.replica()
		r.create("dlq.own", 1, "errors.deadletterqueue.group.enable=true")
		for i, topic := range []string{"dlq.own", "dlq.source"} {
			k := r.worker(earliest, "errors.deadletterqueue.copy.record.enable=true", "errors.deadletterqueue.topic.name="+topic)
			k.take(1, window.Reject)
			settle()
			w.equal("start offset with "+topic, k.startOffset(), i+1)
		}
		w.equal("dead letters", r.read("dlq.own"), "0:a")
	})
}

// eraseKey starts an erasure in the topic "orders".
func (h *host) eraseKey(key string) {
	h.Helper()
	keys, _, err := keylist.Read(strings.NewReader(key+"\n"), keylist.Text, nil)
	h.must(err)
	_, err = node.Inspect(h.node).Eraser().Start(h.ctx(), erase.Request{Topic: "orders", List: keys})
	h.must(err)
}

func TestShareGroupsGetNoErasedRecordsFromTheLeadersMemory(t *testing.T) {
	run(t, func(w *world) {
		w.source.create("orders", 1, "local.retention.ms=1000")
		w.upload(strings.Repeat("a ", 30) + "secret b secret")
		time.Sleep(time.Minute)
		k := w.source.worker(earliest)
		taken := k.take(1, window.Accept)
		k.eraseKey("s")
		for range 25 {
			if k.image().Erasures[0].Stage < image.ErasureCollecting {
				time.Sleep(300 * time.Millisecond)
				taken = append(taken, k.take(1, window.Accept)...)
			}
		}
		w.equal("stage", k.image().Erasures[0].Stage, image.ErasureCollecting)
		k.write("orders", 0, "c")
		w.equal("the last records", append(taken, strings.Fields(k.drain())...)[29:], "[29:a 31:b 33:c]")
	})
}

func TestTheReceiptNamesDeadLetterTopics(t *testing.T) {
	run(t, func(w *world) {
		w.source.create("dlq.orders", 1, "errors.deadletterqueue.group.enable=true")
		w.source.create("other", 1)
		w.orders("a")
		w.source.eraseKey("a")
		time.Sleep(2 * time.Minute)
		img := w.source.image()
		w.equal("stage", img.Erasures[0].Stage, image.ErasureDone)
		unreached := erase.Describe(img, img.Erasures[0]).Receipt.Unreached
		if !slices.Contains(unreached, "the dead-letter topics of share groups: dlq.orders") {
			w.Errorf("the receipt names %q", unreached)
		}
	})
}
