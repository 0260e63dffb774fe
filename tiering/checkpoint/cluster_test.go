package checkpoint

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// another adds a broker with metadata of its own and the same bucket. It takes a node for the controller.
func (w *world) another(broker, controller kafka.BrokerID) *world {
	other := &world{t: w.t, broker: broker, meta: newFakeMetadata(), bucket: w.bucket, interval: w.interval, random: 0x80}
	other.meta.image = w.meta.Image().With(func(img *image.Image) { img.Controller = controller })
	return other
}

// followed has a broker hear of what the controller records, and lets it ask.
func (w *world) followed(by *world) {
	written := image.Delta{CheckpointWritten: true}
	w.meta.told = func(checkpoint command.CheckpointID) { // with the lock of w.meta
		w.meta.image = w.meta.image.With(func(img *image.Image) { img.Index++ })
		w.writer.Apply(w.meta.image, written)
		by.meta.mu.Lock()
		by.meta.recorded = append(by.meta.recorded, checkpoint)
		by.meta.mu.Unlock()
		by.change(func(img *image.Image) (*image.Image, image.Delta) { return img, written })
	}
	by.meta.setAsk(func(question []byte) error {
		_, err := w.writer.HandleRequest(w.t.Context(), by.broker, question)
		return err
	})
}

// A leader of partitions that is not the controller goes by the checkpoints that the metadata lists, and does not wait
// for the controller's next interval.
func TestALeaderElsewhereWaitsForTheCheckpointOfItsTopic(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.begin()
		other := w.another(2, 1)
		defer other.end()
		other.begin()
		w.followed(other)
		w.fail(func(call objectstoretest.Call) bool { return call.Operation == objectstore.OpPut })
		w.createTopic(0x20, "events", 1)
		topic := other.createTopic(0x20, "events", 1)
		done := make(chan error, 1)
		go func() { done <- other.writer.Await(t.Context(), topic.ID) }()
		w.pass(10 * time.Second)
		select {
		case err := <-done:
			t.Fatalf("the topic is in no checkpoint: %v", err)
		default:
		}
		w.fail(nil)
		w.pass(w.interval / 2)
		select {
		case err := <-done:
			if err != nil || len(w.read().Topics) != 1 || len(other.puts) > 0 {
				t.Errorf("%v, %d topics, the other broker has put %v", err, len(w.read().Topics), other.puts)
			}
		default:
			t.Fatal("the leader still waits")
		}
		if err := other.writer.Await(t.Context(), topic.ID); err != nil {
			t.Errorf("the next segment: %v", err)
		}
	})
}

// What a restart does not know is asked for: the controller writes a checkpoint although it has nothing new to say.
func TestALeaderElsewhereThatHasRestartedIsTold(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.createTopic(0x20, "events", 1)
		w.begin()
		w.change(func(img *image.Image) (*image.Image, image.Delta) { return img, image.Delta{} })
		other := w.another(2, 1)
		defer other.end()
		other.begin()
		w.followed(other)
		w.puts = nil
		if err := other.writer.Await(t.Context(), id(0x20)); err != nil || len(w.puts) != 1 {
			t.Errorf("%v, written were %v", err, w.puts)
		}
	})
}

// A broker whose bucket is another one must not make anything part of a log that the others cannot read.
func TestALeaderWithAnotherBucketWaits(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.begin()
		other := w.another(2, 1)
		other.bucket = objectstore.NewMemory()
		defer other.end()
		other.begin()
		w.followed(other)
		w.createTopic(0x20, "events", 1)
		topic := other.createTopic(0x20, "events", 1)
		ctx, cancel := context.WithTimeout(t.Context(), 10*w.interval)
		defer cancel()
		if err := other.writer.Await(ctx, topic.ID); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%v", err)
		}
		other.bucket = w.bucket
		other.end()
		other.begin()
		if err := other.writer.Await(t.Context(), topic.ID); err != nil {
			t.Errorf("with the right one: %v", err)
		}
	})
}

// The controller is gone before it has written the checkpoint that an upload waits for: its successor does not wait for
// an interval, either.
func TestANewControllerWritesWhatUploadsWaitFor(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		other := w.another(2, 1)
		other.meta.term = 2
		defer other.end()
		other.begin()
		other.meta.ask = func([]byte) error { return nil } // it takes the order, and stops
		topic := other.createTopic(0x20, "events", 1)
		done := make(chan error, 1)
		go func() { done <- other.writer.Await(t.Context(), topic.ID) }()
		synctest.Wait()
		other.change(func(img *image.Image) (*image.Image, image.Delta) {
			return img.With(func(next *image.Image) { next.Controller = 2 }), image.Delta{ControllerChanged: true}
		})
		synctest.Wait()
		select {
		case err := <-done:
			if err != nil || len(w.read().Topics) != 1 {
				t.Errorf("%v, %d topics", err, len(w.read().Topics))
			}
		default:
			t.Error("the upload still waits")
			other.pass(2 * other.interval)
		}
	})
}

func TestALeaderElsewhereStopsWhenTheClusterIsSuperseded(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.begin()
		other := w.another(2, 1)
		defer other.end()
		other.begin()
		w.followed(other)
		must(t, Take(t.Context(), w.bucket, ours, theirs, time.Now()))
		w.pass(2 * w.interval)
		if err := other.writer.Await(t.Context(), id(0x20)); !errors.Is(err, ErrSuperseded) {
			t.Errorf("%v", err)
		}
	})
}

// A controller is cut off and goes on writing a checkpoint, with offsets that were committed to it. Who
// reads the newest one gets that of its successor, and what that consists of stays.
func TestReadersTakeTheCheckpointOfTheSuccessor(t *testing.T) {
	committed := func(offset int64) []Group {
		return []Group{{Name: "g", Offsets: []Offset{{Topic: "events", Offset: offset}}}}
	}
	inBubble(t, func(t *testing.T, w *world) {
		w.createTopic(0x20, "events", 1)
		w.meta.groups = committed(1)
		w.begin()
		successor := w.another(2, 2)
		successor.meta.term, successor.meta.groups = 2, committed(2)
		successor.coordinate(2)
		defer successor.end()
		w.meta.mu.Lock()
		w.meta.term = 0
		w.meta.mu.Unlock()
		successor.begin()
		for offset := range int64(2 * kept) {
			w.meta.mu.Lock()
			w.meta.groups = committed(100 + offset)
			w.meta.mu.Unlock()
			w.pass(w.interval + time.Second)
		}
		if read := w.read(); read.Groups[0].Offsets[0].Offset != 2 || len(read.Damaged) > 0 {
			t.Errorf("read is offset %d, damaged %v", read.Groups[0].Offsets[0].Offset, read.Damaged)
		}
	})
}

// A request of the former controller may be under way when its successor writes. It is the older one all the same.
func TestACheckpointThatArrivesLateIsNotTheNewest(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.random = 0xc0 // above the successor's, which decides between two that are numbered alike
		w.createTopic(0x20, "events", 1)
		w.begin()
		for range 3 { // its checkpoints have the same index and are told apart by their ids
			w.meta.mu.Lock()
			w.meta.image = w.meta.image.With(func(img *image.Image) { img.NextProducerID++ })
			w.meta.mu.Unlock()
			w.pass(w.interval + time.Second)
		}
		late, arrived := make(chan struct{}), make(chan struct{})
		w.fail(func(call objectstoretest.Call) bool {
			if call.Operation == objectstore.OpPut && strings.HasSuffix(call.Key, rootSuffix) {
				close(arrived)
				<-late
				w.fail(nil)
			}
			return false
		})
		w.meta.mu.Lock()
		w.meta.image = w.meta.image.With(func(img *image.Image) { img.NextProducerID = 100 })
		w.meta.mu.Unlock()
		w.pass(w.interval + time.Second)
		<-arrived
		successor := w.another(2, 2)
		successor.meta.term = 2
		successor.meta.image = successor.meta.image.With(func(img *image.Image) { img.NextProducerID = 200 })
		defer successor.end()
		successor.begin()
		close(late)
		synctest.Wait()
		if read := w.read(); read.Root.NextProducerID != 200 {
			t.Errorf("the newest checkpoint is that of producer id %d", read.Root.NextProducerID)
		}
	})
}
