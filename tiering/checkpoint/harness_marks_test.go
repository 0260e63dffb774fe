package checkpoint

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// events is partition 0 of the topic that every fleet has. Broker 2 leads it.
var events = kafka.TopicIDPartition{ID: id(0x20)}

// fleet is a cluster of three brokers that share one copy of the metadata. Broker 1 is the first
// controller. No two of them have a timer at the same instant.
type fleet struct {
	t       *testing.T
	cluster kafka.UUID
	meta    *fakeMetadata
	bucket  *objectstore.Memory
	nodes   map[kafka.BrokerID]*world
	static  map[kafka.BrokerID]settings.BrokerLookup

	mu      sync.Mutex // guards the fields below
	logs    map[kafka.TopicIDPartition]fakeLog
	cutOff  map[kafka.BrokerID]bool
	writers map[kafka.BrokerID]*Writer
}

type fakeLog struct{ highWatermark, end int64 }

func inFleet(t *testing.T, body func(t *testing.T, f *fleet)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &fleet{
			t: t, cluster: ours, meta: newFakeMetadata(), bucket: objectstore.NewMemory(),
			nodes: map[kafka.BrokerID]*world{}, static: map[kafka.BrokerID]settings.BrokerLookup{},
			logs: map[kafka.TopicIDPartition]fakeLog{}, cutOff: map[kafka.BrokerID]bool{},
			writers: map[kafka.BrokerID]*Writer{},
		}
		defer f.stop(1, 2, 3)
		f.meta.image = f.meta.image.WithTopic(ledTopic(events.ID, "events", 1))
		f.start(1, 2, 3)
		body(t, f)
	})
}

func ledTopic(id kafka.TopicID, name string, partitions int) *image.Topic {
	topic := &image.Topic{ID: id, Name: name, Configs: map[string]string{"remote.storage.enable": "true"}}
	for range partitions {
		topic.Partitions = append(topic.Partitions, &image.Partition{Leader: 2, Tier: &image.TierState{Version: 1}})
	}
	return topic
}

func (f *fleet) start(brokers ...kafka.BrokerID) {
	for _, broker := range brokers {
		node := &world{t: f.t, broker: broker, meta: f.meta, bucket: f.bucket, interval: time.Minute}
		node.prepare = func(w *Writer) {
			w.options.ClusterID, w.options.NewID, w.options.Static = f.cluster, kafka.NewUUID, f.static[broker]
			w.options.Quorum, w.options.Metadata = member{f.meta, f, broker}, member{f.meta, f, broker}
			w.SetLogs(func(tp kafka.TopicIDPartition, _ kafka.LeaderEpoch) (int64, int64, bool) {
				f.mu.Lock()
				defer f.mu.Unlock()
				return f.logs[tp].highWatermark, f.logs[tp].end, true
			}, func(kafka.TopicIDPartition, int64) int64 { return 0 })
			f.mu.Lock()
			defer f.mu.Unlock()
			f.writers[broker] = w
		}
		f.nodes[broker] = node
		node.begin()
		f.pass(7 * time.Millisecond)
	}
}

func (f *fleet) stop(brokers ...kafka.BrokerID) {
	for _, broker := range brokers {
		f.nodes[broker].end()
		f.mu.Lock()
		delete(f.writers, broker)
		f.mu.Unlock()
	}
}

// member is the metadata and the quorum as one broker sees them.
type member struct {
	*fakeMetadata
	fleet  *fleet
	broker kafka.BrokerID
}

func (m member) Items(tp kafka.TopicIDPartition) (*image.TierState, []command.Item, error) {
	return new(tierOf(m.Image(), tp)), nil, nil
}

func (m member) Ask(ctx context.Context, _ byte, question []byte) ([]byte, error) {
	id := m.Image().Controller
	m.fleet.mu.Lock()
	controller, cutOff := m.fleet.writers[id], m.fleet.cutOff[m.broker]
	m.fleet.mu.Unlock()
	if controller == nil || cutOff {
		return nil, kafka.NotController
	}
	return controller.HandleRequest(ctx, m.broker, question)
}

func (f *fleet) cut(broker kafka.BrokerID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cutOff[broker] = true
}

func (f *fleet) pass(d time.Duration) { f.nodes[1].pass(d) }

// change makes the next image, and lets the running brokers act on it.
func (f *fleet) change(delta image.Delta, edit func(*image.Image) *image.Image) {
	f.meta.mu.Lock()
	next := edit(f.meta.image).With(func(img *image.Image) { img.Index++ })
	f.meta.image, delta.Index = next, next.Index
	f.meta.mu.Unlock()
	for _, node := range f.nodes {
		if node.stop != nil {
			node.writer.Apply(next, delta)
		}
	}
	synctest.Wait()
}

// elect stops the controller and replaces it.
func (f *fleet) elect(controller kafka.BrokerID) {
	f.stop(f.meta.Image().Controller)
	f.meta.mu.Lock()
	f.meta.term++
	f.meta.mu.Unlock()
	f.change(image.Delta{ControllerChanged: true}, func(img *image.Image) *image.Image {
		return img.With(func(next *image.Image) { next.Controller = controller })
	})
}

// editEvents changes a copy of the topic.
func (f *fleet) editEvents(edit func(*image.Topic, *image.Partition)) {
	changed := []kafka.TopicIDPartition{events}
	delta := image.Delta{
		PartitionsChanged: changed, TierChanged: changed, ConfigsChanged: []image.ConfigResource{{Topic: true, Name: "events"}},
	}
	f.change(delta, func(img *image.Image) *image.Image {
		before, _ := img.TopicByID(events.ID)
		topic, partition := *before, *before.Partitions[0]
		topic.Partitions, partition.Tier = []*image.Partition{&partition}, new(*partition.Tier)
		edit(&topic, &partition)
		return img.WithTopic(&topic)
	})
}

func (f *fleet) lead(broker kafka.BrokerID) {
	f.editEvents(func(_ *image.Topic, p *image.Partition) { p.Leader, p.Epoch = broker, p.Epoch+1 })
}

func (f *fleet) deleteEvents() {
	topic, _ := f.meta.Image().TopicByID(events.ID)
	delta := image.Delta{TopicsDeleted: []*image.Topic{topic}, DeletedChanged: []kafka.TopicID{topic.ID}}
	f.change(delta, func(img *image.Image) *image.Image {
		return img.WithoutTopic(topic).WithDeleted(&image.DeletedTopic{Topic: topic, Uploads: make([]image.LastUpload, 1)})
	})
}

func (f *fleet) setLog(tp kafka.TopicIDPartition, highWatermark, end int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.logs[tp] = fakeLog{highWatermark, end}
}

// produce appends to events at a rate, and returns the end offset. each is called once a second, and may be nil.
func (f *fleet) produce(perSecond int64, lasts time.Duration, each func(end int64)) (end int64) {
	for range lasts / time.Second {
		f.mu.Lock()
		end = f.logs[events].end + perSecond
		f.mu.Unlock()
		f.setLog(events, end, end)
		f.pass(time.Second)
		if each != nil {
			each(end)
		}
	}
	return end
}

func (f *fleet) read() *Checkpoint {
	f.t.Helper()
	read, err := Read(f.t.Context(), f.bucket, f.cluster)
	must(f.t, err)
	if len(read.Damaged) > 0 {
		f.t.Fatalf("damaged: %v", read.Damaged)
	}
	return read
}

// saved returns what the newest checkpoint has of events, whether it is deleted or not.
func (f *fleet) saved() Partition {
	f.t.Helper()
	read := f.read()
	if len(read.Deleted) > 0 {
		return read.Deleted[0].Topic.Partitions[0]
	}
	return read.Topics[0].Partitions[0]
}

func (f *fleet) expectOffset(want int64) Watermark {
	f.t.Helper()
	got := f.saved().Watermark
	if !got.Known || got.Offset != want || got.Margin < MinMargin || got.Margin > MaxMargin {
		f.t.Errorf("the checkpoint has the watermark %+v, want offset %d", got, want)
	}
	return got
}

// checkpointsOf counts the checkpoints that broker 1 writes during do.
func (f *fleet) checkpointsOf(do func()) int {
	f.nodes[1].puts = nil
	do()
	return len(slices.DeleteFunc(f.nodes[1].puts, func(key string) bool { return !strings.HasSuffix(key, rootSuffix) }))
}

// breakBucket makes every request of every broker fail, or none.
func (f *fleet) breakBucket(broken bool) {
	for _, node := range f.nodes {
		node.fail(func(objectstoretest.Call) bool { return broken })
	}
}
