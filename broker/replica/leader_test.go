package replica

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// TestLeader plays the leader of a partition, broker 1, with a log in memory. Producers append, other brokers fetch,
// and the metadata changes. What waits is told when its wait is over.
func TestLeader(t *testing.T) {
	datadriven.Walk(t, "testdata/leader", func(t *testing.T, path string) {
		synctest.Test(t, func(t *testing.T) {
			p := newLeaderPlay(t)
			defer p.stop()
			datadriven.RunTest(t, path, p.step)
		})
	})
}

type leaderPlay struct {
	t        *testing.T
	d        *datadriven.TestData
	manager  *Manager
	logs     *storage.Manager
	registry *prometheus.Registry
	stop     func()
	disk     *vfs.Mem

	topic   *image.Topic
	brokers map[kafka.BrokerID]*image.Broker
	image   *image.Image
	// registered says whether the next image has the registration of this process.
	registered bool

	mu      sync.Mutex // guards the fields below
	said    []string
	answers string // of the controller: granted, refused or none
}

func newLeaderPlay(t *testing.T) *leaderPlay { return newBrokerPlay(t, 1, vfs.NewMem()) }

// newBrokerPlay starts a broker on a disk.
func newBrokerPlay(t *testing.T, id kafka.BrokerID, disk *vfs.Mem, change ...func(*storage.ManagerOptions),
) *leaderPlay {
	p := &leaderPlay{
		t: t, image: image.Empty(), answers: "granted", registry: prometheus.NewRegistry(),
		brokers: map[kafka.BrokerID]*image.Broker{}, disk: disk, registered: true,
	}
	p.topic = &image.Topic{ID: kafka.TopicID{1}, Name: "topic", Partitions: image.NewPartitions(1)}
	logger := slog.New(slog.DiscardHandler)
	options := storage.ManagerOptions{
		FS: disk, Dirs: []storage.Directory{{Path: "log"}}, Store: &mapStore{keys: map[string][]byte{}},
		Logger: logger,
	}
	for _, fn := range change {
		fn(&options)
	}
	var err error
	p.logs, err = storage.NewManager(options)
	if err == nil {
		_, err = p.logs.Load(t.Context(), func(kafka.TopicPartition, kafka.TopicID) (storage.Config, bool) {
			return storage.Config{}, true
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	p.manager = NewManager(Options{
		BrokerID: id, Logs: p.logs, Logger: logger, FlushByFailureDomain: true,
		Registered: func(img *image.Image) bool { return !img.Alone() },
		Registerer: p.registry, MaxPartitionSeries: 1,
		Layers:    func(*image.Image) settings.BrokerLayers { return settings.BrokerLayers{} },
		ChangeISR: p.changeISR, ReplicaLagTimeMax: func() time.Duration { return 30 * time.Second },
		Propose: func(_ context.Context, cmd command.Command) (any, error) {
			p.say("the metadata records the log start offset %d", cmd.(command.RecordLogStart).Start)
			return nil, nil
		},
	})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = p.manager.Run(ctx) })
	running.Go(func() { _ = p.logs.Run(ctx) })
	p.stop = func() {
		p.apply(image.Partition{Leader: 9, Epoch: 99, Replicas: []kafka.BrokerID{id, 9}}) // nobody waits any more
		synctest.Wait()
		cancel()
		running.Wait()
		if err := p.logs.Close(); err != nil {
			t.Error(err)
		}
	}
	return p
}

func (p *leaderPlay) say(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.said = append(p.said, fmt.Sprintf(format+"\n", args...))
}

func (p *leaderPlay) number(name string, otherwise int64) int64 {
	number := otherwise
	if p.d.HasArg(name) {
		p.d.ScanArgs(p.t, name, &number)
	}
	return number
}

func (p *leaderPlay) ids(name string, otherwise []kafka.BrokerID) (ids []kafka.BrokerID) {
	for _, argument := range p.d.CmdArgs {
		if argument.Key != name {
			continue
		}
		for _, text := range argument.Vals {
			id, err := strconv.Atoi(text)
			if err != nil {
				p.d.Fatalf(p.t, "%v", err)
			}
			ids = append(ids, kafka.BrokerID(id))
		}
		return ids
	}
	return otherwise
}

func (p *leaderPlay) step(t *testing.T, d *datadriven.TestData) string {
	p.t, p.d = t, d
	switch d.Cmd {
	case "metadata":
		p.metadata()
	case "produce":
		p.produce()
	case "fetch":
		p.fetch()
	case "latest", "newest":
		found, err := p.partition().FindOffset(t.Context(), OffsetQuery{
			Timestamp:          map[string]int64{"latest": TimestampLatest, "newest": TimestampMax}[d.Cmd],
			CurrentLeaderEpoch: kafka.NoLeaderEpoch,
		})
		p.failed(d.Cmd, err)
		if err == nil {
			p.say("%s is %d", d.Cmd, found.Offset)
		}
	case "delete":
		p.deleteRecords()
	case "metrics":
		p.metrics()
	case "disk":
		p.say("%d are on the disk", p.partition().log.FlushedOffset())
	case "wait":
		time.Sleep(time.Duration(p.number("ms", 0)) * time.Millisecond)
	case "controller":
		p.mu.Lock()
		p.answers = d.CmdArgs[0].Key
		p.mu.Unlock()
	default:
		d.Fatalf(t, "unknown directive %q", d.Cmd)
	}
	return p.heard()
}

// heard is what has been said since it was asked last, once nothing happens any more.
func (p *leaderPlay) heard() string {
	time.Sleep(10 * controllerTakes)
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	slices.Sort(p.said) // what happens side by side has no order
	said := strings.Join(p.said, "")
	p.said = nil
	return said
}

// metrics prints what is not 0 of what concerns replicas.
func (p *leaderPlay) metrics() {
	families, err := p.registry.Gather()
	if err != nil {
		p.t.Fatal(err)
	}
	for _, family := range families {
		value := family.Metric[0].GetGauge().GetValue() + family.Metric[0].GetCounter().GetValue()
		if name, ours := strings.CutPrefix(family.GetName(), "kafka_server_replicamanager_"); ours && value > 0 {
			p.say("%s %v", name, value)
		}
	}
}

func (p *leaderPlay) failed(what string, err error) {
	if err != nil {
		p.say("%s: %s", what, kafka.CodeOf(err).Name())
	}
}

func (p *leaderPlay) partition() *Partition {
	partition, err := p.manager.Partition(kafka.TopicPartition{Topic: "topic"})
	if err != nil {
		p.t.Fatal(err)
	}
	return partition
}

// metadata reads "metadata leader=1 epoch=0 replicas=(1,2,3) isr=(1,2) minimum=2 fenced=3 restarted=2". What is not
// named stays.
func (p *leaderPlay) metadata() {
	spec := *p.topic.Partitions[0]
	spec.Leader = kafka.BrokerID(p.number("leader", int64(spec.Leader)))
	spec.Epoch = kafka.LeaderEpoch(p.number("epoch", int64(spec.Epoch)))
	spec.Replicas, spec.ISR = p.ids("replicas", spec.Replicas), p.ids("isr", spec.ISR)
	spec.Eligible = p.ids("eligible", spec.Eligible)
	spec.MinISR = int32(p.number("minimum", max(1, int64(spec.MinISR))))
	for _, id := range spec.Replicas {
		if p.brokers[id] == nil {
			p.brokers[id] = &image.Broker{ID: id, Epoch: int64(id), Rack: new(fmt.Sprint("rack of ", id))}
		}
		broker := *p.brokers[id]
		broker.Fenced = slices.Contains(p.ids("fenced", nil), id)
		if slices.Contains(p.ids("restarted", nil), id) {
			broker.Epoch += 10
		}
		if p.d.HasArg("racks") {
			broker.Rack = &p.d.CmdArgs[slices.IndexFunc(p.d.CmdArgs, func(argument datadriven.CmdArg) bool {
				return argument.Key == "racks"
			})].Vals[id-1]
		}
		p.brokers[id] = &broker
	}
	p.apply(spec)
}

// apply has the manager follow the metadata one change further.
func (p *leaderPlay) apply(spec image.Partition) {
	spec.PartitionEpoch++
	topic := *p.topic
	topic.Partitions = []*image.Partition{&spec}
	created := p.image.TopicCount() == 0
	p.topic, p.image = &topic, p.image.WithTopic(&topic)
	delta := image.Delta{PartitionsChanged: []kafka.TopicIDPartition{{ID: topic.ID}}}
	for id, broker := range p.brokers {
		p.image = p.image.WithBroker(broker)
		delta.BrokersChanged = append(delta.BrokersChanged, id)
	}
	if p.registered {
		p.image = p.image.WithFeatureLevel(command.Feature, feature.Lowest).
			With(func(next *image.Image) { next.Voters = []image.Voter{{ID: 1}} }) // which stands for it
	}
	if created {
		delta = image.Delta{TopicsCreated: []*image.Topic{&topic}}
	}
	p.manager.Apply(p.image, delta)
}

// controllerTakes so long that the fetch which has caused an ISR change is answered first.
const controllerTakes = time.Nanosecond

// changeISR is the controller.
func (p *leaderPlay) changeISR(_ context.Context, isrChanges []command.ISRChange) ([]error, error) {
	time.Sleep(controllerTakes)
	p.mu.Lock()
	answers := p.answers
	p.mu.Unlock()
	var isr []kafka.BrokerID
	for _, member := range isrChanges[0].ISR {
		isr = append(isr, member.ID)
	}
	p.say("the controller is asked for %v under epoch %d: %s", isr, isrChanges[0].LeaderEpoch, answers)
	switch answers {
	case "granted":
		spec := *p.topic.Partitions[0]
		spec.ISR = isr
		p.apply(spec)
		return make([]error, 1), nil
	case "refused":
		return []error{kafka.InvalidUpdateVersion}, nil
	}
	return nil, context.DeadlineExceeded
}

// produce reads "produce name=a records=3 acks=1 timeout=1000".
func (p *leaderPlay) produce() {
	var name string
	p.d.ScanArgs(p.t, "name", &name)
	builder := record.NewBuilder(record.PlainProducer())
	for range p.number("records", 1) {
		builder.Append(time.Now().UnixMilli(), nil, []byte(name))
	}
	partition, all := p.partition(), p.number("acks", -1) == -1
	appended, err := partition.Append(builder.Build(), AppendRequest{Version: 11, AwaitCommit: all})
	if err != nil {
		p.failed(name, err)
		return
	}
	p.say("%s begins at %d", name, appended.BaseOffset)
	if !all {
		return
	}
	commit := p.manager.AwaitCommit([]CommitItem{{
		Partition: partition, Offset: appended.RequiredOffset, LeaderEpoch: appended.LeaderEpoch,
	}}, time.Duration(p.number("timeout", 3600_000))*time.Millisecond)
	late := time.Duration(p.number("late", 0)) * time.Millisecond // the response waits behind earlier ones
	go func() {
		<-commit.Done()
		time.Sleep(late)
		if err := commit.Err(0); err != nil {
			p.failed(name, err)
			return
		}
		p.say("%s is committed", name)
	}()
}

// deleteRecords reads "delete below=3". The request has a timeout of one second.
func (p *leaderPlay) deleteRecords() {
	partition, ctx := p.partition(), p.t.Context()
	start, err := partition.DeleteRecords(ctx, p.number("below", -1))
	go func() {
		if err == nil {
			err = partition.AwaitDeletion(ctx, start, time.Second)
		}
		p.failed("the deletion", err)
		if err == nil {
			p.say("the records below %d are deleted", start)
		}
	}()
}

// fetch reads "fetch broker=2 at=3 last=0 epoch=1 wait=500": last is the leader epoch of the record before, and epoch
// that of the broker's registration. broker=-1 is a consumer.
func (p *leaderPlay) fetch() {
	id := kafka.BrokerID(p.number("broker", 2))
	params := FetchParams{
		MaxWait: time.Duration(p.number("wait", 0)) * time.Millisecond, MinBytes: 1, MaxBytes: 1 << 20,
	}
	name := "a consumer"
	if id >= 0 {
		params.Follower = &Follower{ID: id, Epoch: p.number("epoch", int64(id))}
		name = fmt.Sprint("broker ", id)
	}
	at := p.number("at", 0)
	f := p.manager.Fetch(p.t.Context(), params, []FetchPartition{{
		Partition: p.partition(), Offset: at, MaxBytes: 1 << 20, CurrentLeaderEpoch: kafka.NoLeaderEpoch,
		LastFetchedEpoch: kafka.LeaderEpoch(p.number("last", -1)), LogStartOffset: p.number("start", 0),
	}}, nil)
	answer := func() {
		result := f.Results()[0]
		defer result.Release()
		switch {
		case result.Err != nil:
			p.failed(name, result.Err)
		case result.Diverging != nil:
			p.say("%s: epoch %d ended at %d", name, result.Diverging.Epoch, result.Diverging.EndOffset)
		default:
			p.say("%s gets [%d, %d), high watermark %d", name, at, p.endOf(&result, at), result.HighWatermark)
		}
	}
	if f.Done() == nil {
		answer()
		return
	}
	go func() {
		<-f.Done()
		answer()
	}()
}

// endOf is the offset after the records of an answer.
func (p *leaderPlay) endOf(result *FetchResult, at int64) int64 {
	for data := p.bytesOf(result.Region); len(data) > 0; {
		batch := record.Batch(data)
		at = batch.NextOffset()
		data = data[batch.Size():]
	}
	return at
}

func (p *leaderPlay) bytesOf(region vfs.Region) []byte {
	data := make([]byte, region.Size())
	if _, err := region.ReadAt(data, 0); err != nil && len(data) > 0 {
		p.t.Error(err)
	}
	return data
}
