package tiering

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/upload"
)

// assignment describes an upload task that should be running.
type assignment struct {
	partition upload.Partition
	settings  upload.Settings
}

// assign updates m.wanted to match img. The caller must hold mu.
func (m *Manager) assign(img *image.Image, delta image.Delta) {
	if registered := m.options.Registered(img); delta.Reset || registered != m.registered {
		m.registered = registered
		for id := range m.wanted {
			m.unassign(id)
		}
		m.assignAll(img)
		return
	}
	for _, topic := range delta.TopicsDeleted {
		for i := range topic.Partitions {
			m.unassign(kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)})
		}
	}
	for _, topic := range delta.TopicsCreated {
		m.assignTopic(img, topic)
	}
	m.assignChanged(img, delta.PartitionsChanged)
	for _, id := range delta.ErasuresChanged {
		if e, found := img.Erasure(id); found && e.StageIndex == delta.Index {
			if topic, found := img.TopicByID(e.TopicID); found {
				m.assignTopic(img, topic)
			}
		}
	}
	for _, resource := range delta.ConfigsChanged {
		if !resource.Topic {
			m.assignAll(img)
		} else if topic, found := img.Topic(resource.Name); found {
			m.assignTopic(img, topic)
		}
	}
}

func (m *Manager) assignChanged(img *image.Image, changed []kafka.TopicIDPartition) {
	var settings *upload.Settings
	var resolved kafka.TopicID // the topic that settings was resolved for, to reuse them for consecutive partitions
	for _, id := range changed {
		partition, found := img.PartitionByID(id)
		if !found || !m.leads(partition) {
			m.unassign(id)
			continue
		}
		topic, _ := img.TopicInfoByID(id.ID)
		if resolved != topic.ID {
			settings, resolved = m.settings(img, topic), topic.ID
		}
		m.assignPartition(topic, id.Partition, partition, settings)
	}
}

func (m *Manager) assignAll(img *image.Image) {
	for topic := range img.Topics() {
		m.assignTopic(img, topic)
	}
}

// leads reports whether this broker acts as a partition's leader. Until a restarted broker has registered, the metadata
// may still name it as the leader, although its log has lost records that another replica has. The caller must hold mu.
func (m *Manager) leads(partition *image.Partition) bool {
	return partition.Leader == m.options.BrokerID && (m.registered || len(partition.Replicas) == 1)
}

func (m *Manager) assignTopic(img *image.Image, topic *image.Topic) {
	var settings *upload.Settings
	// Resolving settings is slow, so do it only if this broker leads a partition.
	if slices.ContainsFunc(topic.Partitions, m.leads) {
		settings = m.settings(img, topic.TopicInfo())
	}
	for i, partition := range topic.Partitions {
		m.assignPartition(topic.TopicInfo(), int32(i), partition, settings)
	}
}

// settings resolves a topic's upload settings. It returns nil for an attached topic, and for settings that have
// become invalid, for example under stricter validation. The topic is then not uploaded, which loses no data.
func (m *Manager) settings(img *image.Image, topic image.TopicInfo) *upload.Settings {
	if topic.Attached() {
		return nil
	}
	cfg, err := settings.ResolveTopic(topic.Configs, m.options.Layers(img).Lookup)
	if err != nil {
		m.options.Logger.Error("topic settings are no longer valid; not uploading the topic to tiered storage",
			"topic", topic.Name, "err", err)
		return nil
	}
	if !cfg.RemoteStorageEnable {
		return &upload.Settings{Off: true, Paused: cfg.Hold, Compacted: cfg.CleanupCompact}
	}
	if img.Erasing(topic.ID) { // upload without delay, because the erasure waits for the uploads
		cfg.RemoteCopyLagMs, cfg.RemoteCopyLagBytes = 0, 0
	}
	unseen := m.options.Shared != nil && !m.options.Shared(img)
	return &upload.Settings{
		Hold: upload.HoldOf(&cfg), Paused: cfg.RemoteCopyDisable || unseen, Compacted: cfg.CleanupCompact,
		Urgent: cfg.RegistryManaged, RollMs: cfg.RemoteRollMs,
	}
}

func (m *Manager) assignPartition(
	topic image.TopicInfo, index int32, partition *image.Partition, settings *upload.Settings,
) {
	id := kafka.TopicIDPartition{ID: topic.ID, Partition: index}
	// With tiering off, a task is needed only while tier state remains.
	if settings == nil || !m.leads(partition) || settings.Off && partition.Tier == nil {
		m.unassign(id)
		return
	}
	m.touched[id] = struct{}{}
	m.wanted[id] = assignment{
		partition: upload.Partition{
			ID: id, Name: kafka.TopicPartition{Topic: topic.Name, Partition: index}, Epoch: partition.Epoch,
		},
		settings: *settings,
	}
}

func (m *Manager) unassign(id kafka.TopicIDPartition) {
	if _, wanted := m.wanted[id]; wanted {
		delete(m.wanted, id)
		m.touched[id] = struct{}{}
	}
}

// runningTask is an upload task together with the means to stop its goroutine and wait for it.
type runningTask struct {
	task     *upload.Task
	settings upload.Settings
	cancel   context.CancelFunc
	done     chan struct{} // closed when the task has exited
}

// supervise starts and stops upload tasks to match m.wanted until ctx ends, and then waits for them to exit.
func (m *Manager) supervise(ctx context.Context) {
	var group sync.WaitGroup
	defer group.Wait()
	running := map[kafka.TopicIDPartition]*runningTask{}
	for {
		wanted, unwanted := m.takeTouched()
		for _, want := range wanted {
			m.ensure(ctx, &group, running, want.partition.ID, want)
		}
		m.drop(running, unwanted)
		select {
		case <-m.changed:
		case <-ctx.Done():
			return
		}
	}
}

func (m *Manager) snapshot() map[kafka.TopicIDPartition]assignment {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return maps.Clone(m.wanted)
}

// takeTouched returns the entries of m.wanted that were set or removed since the last call.
func (m *Manager) takeTouched() (wanted []assignment, unwanted []kafka.TopicIDPartition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id := range m.touched {
		if want, found := m.wanted[id]; found {
			wanted = append(wanted, want)
		} else {
			unwanted = append(unwanted, id)
		}
	}
	// Allocate a new map, because a cleared one iterates as slowly as when it was full.
	m.touched = map[kafka.TopicIDPartition]struct{}{}
	return wanted, unwanted
}

// ensure starts or reconfigures a partition's upload task. After a leader epoch change, the new task waits for the old
// one to exit. Otherwise both would upload the same segments.
func (m *Manager) ensure(ctx context.Context, group *sync.WaitGroup,
	running map[kafka.TopicIDPartition]*runningTask, id kafka.TopicIDPartition, want assignment,
) {
	current := running[id]
	if current != nil && current.task.Partition() == want.partition {
		if current.settings != want.settings {
			current.settings = want.settings
			current.task.Change(want.settings)
		}
		return
	}
	random := rand.New(rand.NewPCG(m.options.Random.Uint64(), m.options.Random.Uint64()))
	ctx, cancel := context.WithCancel(ctx)
	next := &runningTask{
		task:     m.uploader.NewTask(want.partition, want.settings, random),
		settings: want.settings, cancel: cancel, done: make(chan struct{}),
	}
	running[id] = next
	m.mu.Lock()
	m.tasks[want.partition.Name] = next.task
	m.mu.Unlock()
	if current != nil {
		current.cancel()
	}
	group.Go(func() {
		defer close(next.done)
		defer cancel()
		if current != nil {
			<-current.done
		}
		next.task.Run(ctx)
	})
}

// drop stops the tasks that are not wanted any more.
func (m *Manager) drop(running map[kafka.TopicIDPartition]*runningTask, unwanted []kafka.TopicIDPartition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, id := range unwanted {
		current := running[id]
		if current == nil {
			continue
		}
		current.cancel()
		delete(running, id)
		if name := current.task.Partition().Name; m.tasks[name] == current.task {
			delete(m.tasks, name)
		}
	}
}
