package replica

import (
	"errors"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// A broker has lost the folder of a partition.
func TestOnlyAReplicaThatNobodyCountsOnBeginsAnew(t *testing.T) {
	for name, c := range map[string]struct {
		change func(p *image.Partition)
		anew   bool
	}{
		"another leads":    {func(*image.Partition) {}, true},
		"it leads":         {func(p *image.Partition) { p.Leader = 1 }, false},
		"nobody leads":     {func(p *image.Partition) { p.Leader = kafka.NoBroker }, false},
		"it is in sync":    {func(p *image.Partition) { p.ISR = []kafka.BrokerID{2, 1} }, false},
		"it may be chosen": {func(p *image.Partition) { p.Eligible = []kafka.BrokerID{1} }, false},
	} {
		t.Run(name, func(t *testing.T) {
			store := &mapStore{keys: map[string][]byte{}}
			before := onDiskWith(t, Options{BrokerID: 1}, store)
			appendAs(t, before, 1)
			if err := before.options.Logs.Close(); err != nil {
				t.Fatal(err)
			}
			img := replicated(2, 2, 1)
			topic, _ := img.Topic("t")
			c.change(topic.Partitions[0])
			m := onDiskWith(t, Options{BrokerID: 1}, store)
			m.follow(t, img)
			m.openAgain()
			log, err := m.follow(t, img).Log()
			if c.anew != (err == nil) || err != nil && !errors.Is(err, kafka.KafkaStorageError) {
				t.Errorf("%v, %v", log, err)
			}
		})
	}
}

// Had the leader's ISR change come true, the move would end on the empty log, and its source would be deleted.
func TestTheLostLogOfAnAddedReplicaBeginsAnewOnceTheBrokerIsRegistered(t *testing.T) {
	store := &mapStore{keys: map[string][]byte{}}
	before := onDiskWith(t, Options{BrokerID: 1}, store)
	appendAs(t, before, 1)
	if err := before.options.Logs.Close(); err != nil {
		t.Fatal(err)
	}
	img := replicated(2, 2, 1)
	topic, _ := img.Topic("t")
	topic.Partitions[0].Adding = []kafka.BrokerID{1}
	registered := false
	m := onDiskWith(t, Options{BrokerID: 1, Registered: func(*image.Image) bool { return registered }}, store)
	m.follow(t, img)
	for _, registered = range []bool{false, true} {
		m.openAgain()
		if _, err := m.follow(t, img).Log(); registered != (err == nil) {
			t.Errorf("registered: %t, and the log: %v", registered, err)
		}
	}
}

func TestAPartitionWithoutALogCanBeReplacedOrDeleted(t *testing.T) {
	for name, end := range map[string]func(m *Manager, img *image.Image){
		"replaced": func(m *Manager, img *image.Image) {
			m.follow(t, img.WithTopic(resumed(3, 2)))
			m.openAgain()
		},
		"deleted": func(m *Manager, _ *image.Image) { m.removeTopic(resumed(2, 1)) },
	} {
		store := &mapStore{keys: map[string][]byte{}}
		before := onDiskWith(t, Options{BrokerID: 1}, store)
		appendAs(t, before, 1)
		if err := before.options.Logs.Close(); err != nil {
			t.Fatal(err)
		}
		m, img := onDiskWith(t, Options{BrokerID: 1}, store), image.Empty().WithTopic(resumed(2, 1))
		p := m.follow(t, img)
		if _, err := p.Log(); err == nil {
			t.Fatalf("%s: the lost log is open", name)
		}
		end(m, img)
		if !p.state.Load().deleted {
			t.Errorf("%s: the partition without a log is still in service", name)
		}
	}
}

// resumed is a topic on the brokers 1 and 2 that a link copies again after a promotion.
func resumed(epoch kafka.LeaderEpoch, leader kafka.BrokerID) *image.Topic {
	topic, _ := replicated(epoch, leader, 3-leader).Topic("t")
	topic.Link = &image.TopicLink{Name: "old", State: image.LinkCopying, Cuts: []image.LinkCut{{}}}
	return topic
}
