package tables

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/duplex"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// broker is broker 1 with a fake export process, whose runs take 3 seconds. Topic "fatal" kills it after one.
type broker struct {
	*Manager
	img                      atomic.Pointer[image.Image]
	started, alive, unpinned atomic.Int32
}

func withBroker(t *testing.T, body func(t *testing.T, b *broker)) {
	synctest.Test(t, func(t *testing.T) {
		b := &broker{}
		b.img.Store(image.Empty())
		b.Manager = New(Options{
			Logger: slog.New(slog.DiscardHandler), NodeID: 1, Image: b.img.Load, Launch: b.launch,
			Rand: rand.New(rand.NewPCG(1, 1)), Permit: func(context.Context) error { return nil },
			Pin: func(context.Context, kafka.TopicID, map[int32]int64) (json.RawMessage, error) {
				b.unpinned.Add(1)
				return nil, nil
			},
		})
		go b.Run(t.Context())
		body(t, b)
	})
}

func (b *broker) launch() (net.Conn, func() error, error) {
	ours, theirs := net.Pipe()
	node := duplex.New(theirs)
	KeepCall.Serve(node, func(ctx context.Context, job Job) (none struct{}, err error) {
		for err == nil {
			report := Report{Job: job.ID, Rows: 1, Complete: true}
			if _, err := PermitCall.Call(ctx, node, job.ID); err != nil {
				report = Report{Job: job.ID, Err: err.Error()}
			}
			if job.Table.Topic == "fatal" && retry.Sleep(ctx, time.Second) == nil {
				theirs.Close()
			}
			retry.Sleep(ctx, 3*time.Second)
			_, err = ReportCall.Call(ctx, node, report)
			retry.Sleep(ctx, job.Table.Interval)
		}
		return none, err
	})
	b.started.Add(1)
	b.alive.Add(1)
	go node.Run(context.Background())
	return ours, func() error { b.alive.Add(-1); return errors.New("signal: killed\nstack") }, nil
}

func (b *broker) set(topic, table string, leader kafka.BrokerID) {
	b.img.Store(b.img.Load().WithTopic(&image.Topic{
		ID: kafka.TopicID{topic[0]}, Name: topic, Configs: map[string]string{settings.ExportTable: table},
		Partitions: []*image.Partition{{Leader: leader}, {Leader: 1}},
	}))
	b.Apply(b.img.Load(), image.Delta{ConfigsChanged: []image.ConfigResource{{Topic: true, Name: topic}}})
	synctest.Wait()
}

func TestOneProcessRunsOnlyWhileTheBrokerHasTables(t *testing.T) {
	withBroker(t, func(t *testing.T, b *broker) {
		for i, step := range []struct {
			topic, table string
			leader       kafka.BrokerID
			want         [4]int32
		}{
			{"a", "", 1, [4]int32{0, 0, 0, 0}},
			{"a", "n.a", 2, [4]int32{0, 0, 0, 0}},
			{"a", "n.a", 1, [4]int32{1, 1, 1, 0}},
			{"b", "n.b", 1, [4]int32{2, 1, 1, 0}},
			{"a", "n.a", 2, [4]int32{1, 1, 1, 0}}, // the next leader needs the pin
			{"b", "", 1, [4]int32{0, 1, 0, 1}},
			{"b", "n.b", 1, [4]int32{1, 2, 1, 1}},
		} {
			b.set(step.topic, step.table, step.leader)
			if got := [4]int32{int32(len(b.Statuses())), b.started.Load(), b.alive.Load(), b.unpinned.Load()}; got != step.want {
				t.Errorf("step %d: tables, starts, processes and ended pins are %v, want %v", i, got, step.want)
			}
		}
	})
}

func TestATableThatKillsTheProcessDoesNotStopOthers(t *testing.T) {
	withBroker(t, func(t *testing.T, b *broker) {
		b.set("fatal", "n.fatal", 1)
		b.set("good", "n.good", 1)
		time.Sleep(time.Hour)
		fatal, good := b.Statuses()[0], b.Statuses()[1]
		if fatal.State != Failing || !strings.HasSuffix(fatal.Reason, "signal: killed") || fatal.Lag != time.Hour {
			t.Errorf("the fatal table: %+v", fatal)
		}
		if starts := b.started.Load(); good.Rows < 50 || starts < 5 || starts > 25 {
			t.Errorf("after %d starts, the other table: %+v", starts, good)
		}
	})
}
