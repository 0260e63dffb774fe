package replica

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// opening is a new partition whose log is still to be opened.
type opening struct {
	partition *Partition
	spec      *image.Partition
	config    *settings.TopicConfig
	log       storage.NewLog
}

// applyTopics updates this broker's partitions of the topics to match the image. New logs are created concurrently,
// because each waits for the disk.
func (m *Manager) applyTopics(img *image.Image, topics iter.Seq[*image.Topic]) {
	var fresh []opening
	for topic := range topics {
		if !slices.ContainsFunc(topic.Partitions, m.has) {
			continue // skip resolving the settings, which is costly, for a topic without a local replica
		}
		cfg := m.resolve(img, topic)
		for i := range topic.Partitions {
			if next, isNew := m.applyPartition(topic, int32(i), cfg); isNew {
				fresh = append(fresh, next)
			}
		}
	}
	m.open(fresh)
}

// has reports whether a partition has a replica on this broker.
func (m *Manager) has(spec *image.Partition) bool {
	return slices.Contains(spec.Replicas, m.options.BrokerID)
}

func (m *Manager) resolve(img *image.Image, topic *image.Topic) *settings.TopicConfig {
	cfg, err := settings.ResolveReadable(topic.Configs, m.options.Layers(img).Lookup)
	if err != nil {
		// The controller validated the settings before they were committed. Stricter validation in a later release
		// must not take the topic offline.
		m.options.Logger.Error("topic settings are no longer valid; retention is disabled until you correct them",
			"topic", topic.Name, "err", err)
	}
	return &cfg
}

// applyConfigs applies changed settings to the partitions of one topic or, for a broker resource, of all topics, since
// any may inherit them.
func (m *Manager) applyConfigs(next *image.Image, resource image.ConfigResource) {
	if resource.Topic {
		if topic, ok := next.Topic(resource.Name); ok {
			m.applyTopics(next, slices.Values([]*image.Topic{topic}))
		}
		return
	}
	m.applyTopics(next, next.Topics())
}

// applyChanges applies changed leaders, epochs, ISRs and tier states. It opens new partitions last and concurrently,
// because there can be many: after a disk loss, every replica on that disk is recreated.
func (m *Manager) applyChanges(next *image.Image, changed []kafka.TopicIDPartition) {
	var fresh []opening
	prepared := map[kafka.TopicIDPartition]bool{} // a delta may name a partition twice
	for _, id := range changed {
		spec, ok := next.PartitionByID(id)
		if !ok || prepared[id] || m.withheld[id] {
			continue
		}
		m.mu.RLock()
		p := m.byID[id]
		m.mu.RUnlock()
		switch {
		case p != nil && !p.moved(spec):
			p.apply(spec, p.config.Load())
		case m.has(spec):
			topic, _ := next.TopicByID(id.ID)
			one, _ := m.applyPartition(topic, id.Partition, m.resolve(next, topic))
			fresh, prepared[id] = append(fresh, one), true
		}
	}
	if len(fresh) > 0 {
		m.open(fresh)
	}
}

// applyPartition updates an existing partition to match the image. If the partition is new on this broker or must be
// recreated in another log directory, it instead returns an opening to pass to open, and true.
func (m *Manager) applyPartition(
	topic *image.Topic, index int32, cfg *settings.TopicConfig,
) (fresh opening, isNew bool) {
	spec, id := topic.Partitions[index], kafka.TopicIDPartition{ID: topic.ID, Partition: index}
	if !m.has(spec) || m.withheld[id] {
		return opening{}, false
	}
	m.mu.RLock()
	p, exists := m.byID[id]
	m.mu.RUnlock()
	if exists && !p.moved(spec) {
		p.apply(spec, cfg)
		return opening{}, false
	}
	if exists {
		m.giveUp(p)
	}
	return m.prepare(topic, index, cfg), true
}

// prepare creates a Partition without a log, and returns it with the parameters that open needs to create the log.
func (m *Manager) prepare(topic *image.Topic, index int32, cfg *settings.TopicConfig) opening {
	spec := topic.Partitions[index]
	p := &Partition{
		topicPartition: kafka.TopicPartition{Topic: topic.Name, Partition: index},
		id:             kafka.TopicIDPartition{ID: topic.ID, Partition: index}, manager: m, source: topic.Source,
		counts: m.topicCounts(topic.ID), directory: spec.Directory(m.options.BrokerID), nextFetch: make(chan struct{}, 1),
	}
	return opening{partition: p, spec: spec, config: cfg, log: storage.NewLog{
		TopicPartition: p.topicPartition, TopicID: topic.ID, Config: LogConfig(cfg),
		Directory: spec.Directory(m.options.BrokerID),
		// During a reassignment, the log must not be replaced until this broker has registered again. Until then, the
		// leader's pending request to add this replica to the ISR can still succeed.
		Replaceable: m.isReplaceable(spec) && (!spec.Moving() || m.registered(m.newest())),
		Copied:      len(spec.Replicas) > 1 && !spec.CountsOn(m.options.BrokerID),
	}}
}

// makeLogs finds or creates the logs of new partitions.
func (m *Manager) makeLogs(fresh []opening) []storage.CreatedLog {
	var wanted []storage.NewLog
	for i := range fresh {
		if !fresh[i].partition.Attached() {
			wanted = append(wanted, fresh[i].log)
		}
	}
	created, logs := m.options.Logs.CreateAll(wanted), make([]storage.CreatedLog, len(fresh))
	for i := range fresh {
		if p := fresh[i].partition; p.Attached() {
			logs[i].Log = m.options.Logs.NewAttached(p.topicPartition, p.id.ID)
		} else {
			logs[i], created = created[0], created[1:]
		}
	}
	return logs
}

// open finds or creates the logs of new partitions and puts them into service. If a log cannot be opened, its partition
// returns a storage error and is retried later. open does not fall back to another log directory, which would silently
// lose the records.
func (m *Manager) open(fresh []opening) {
	logs := m.makeLogs(fresh)
	m.reportUnserved(fresh, logs)
	for i := range fresh {
		one, created := &fresh[i], logs[i]
		p := one.partition
		if created.Err != nil {
			p.fault = fmt.Errorf("%s is offline: %w", p.topicPartition, created.Err)
			p.savedEnd, p.sealed = m.options.Logs.SavedEnd(p.id), m.options.Logs.SealedPart(p.topicPartition, p.id.ID)
			m.openSoon()
		} else {
			p.log = created.Log
			p.log.OnFlush(func(int64) { p.advance() })
		}
		p.apply(one.spec, one.config)
	}
	var replaced []*Partition
	m.mu.Lock()
	for i := range fresh {
		p := fresh[i].partition
		if before := m.byID[p.id]; before != nil {
			replaced = append(replaced, before)
		}
		m.byName[p.topicPartition], m.byID[p.id] = p, p
	}
	m.mu.Unlock()
	for _, p := range replaced {
		p.forget() // holders of the old Partition look it up again, as after a deletion
	}
}

// apply updates the partition's leadership, settings and tier state from the metadata. If that changes the content of
// p.state, such as the leader or the ISR size, it rechecks the delayed operations.
func (p *Partition) apply(spec *image.Partition, cfg *settings.TopicConfig) {
	previous := p.state.Load()
	topic, _ := p.manager.newest().TopicInfoByID(p.id.ID)
	next := &leadership{
		leader: spec.Leader, epoch: spec.Epoch, replicas: len(spec.Replicas), isr: len(spec.ISR),
		minimum: minimum(spec), tier: spec.Tier, inSync: slices.Contains(spec.ISR, p.manager.options.BrokerID),
		adding: len(spec.Adding), moving: spec.Moving(), link: topic.Link, firstEpoch: topic.FirstEpoch,
		lastCopy: p.holdsLastCopy(previous, spec),
	}
	if spec.Tier != nil {
		next.erasedBelow = min(p.erasedBelow(cfg), spec.Tier.End)
	}
	if previous != nil {
		next.alwaysInSync = next.inSync && previous.alwaysInSync
	} else {
		next.alwaysInSync = next.inSync && spec.Epoch == 0 && p.manager.registered(p.manager.newest())
	}
	if next.leader == p.manager.options.BrokerID && next.replicas > 1 && !p.manager.registered(p.manager.newest()) {
		next.leader = kafka.NoBroker
	}
	defer p.offerResignation()
	defer func() {
		if previous != nil && *previous != *next {
			p.changed()
		}
	}()
	if p.config.Swap(cfg) != cfg {
		p.applyThrottles(cfg)
	}
	p.cleaned.assign(p.manager.options.BrokerID, spec.Replicas, spec.Epoch)
	if p.log == nil {
		p.state.Store(next)
		return
	}
	if p.Attached() {
		p.applyAttached(spec, next)
		return
	}
	logConfig := LogConfig(cfg)
	logConfig.Linked = next.linked()
	p.log.SetConfig(logConfig)
	p.log.SetVisibleStart(next.hiddenEnd())
	p.setFlushPolicy(spec)
	p.beginLeadership(previous, next, spec)
	p.noteElection(previous, next)
	p.state.Store(next)
	p.noteLeader(previous, next)
	p.noteRepaired(next)
	p.followTierStart(next)
	p.refreshLocalStart(next)
	if previous == nil || next.followers != nil || next.replicas < previous.replicas {
		p.advance() // with an ISR of one, the records found on disk at startup can be committed
	}
	p.applyLink(previous, next)
}

// topicCounts returns the counters of a topic, creating them if needed. The caller must hold m.applying.
func (m *Manager) topicCounts(id kafka.TopicID) *topicCounts {
	counts, ok := m.counts[id]
	if !ok {
		counts = &topicCounts{all: &m.totals}
		m.counts[id] = counts
	}
	return counts
}

// removeTopic removes the partitions of a deleted topic and deletes their logs.
func (m *Manager) removeTopic(topic *image.Topic) {
	var gone []*Partition
	m.mu.RLock()
	for i := range topic.Partitions {
		if p := m.byID[kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}]; p != nil {
			gone = append(gone, p)
		}
	}
	m.mu.RUnlock()
	m.remove(gone)
	delete(m.counts, topic.ID) // remove does not do this if all of the topic's replicas had already moved away
}

// remove removes partitions from the manager and deletes their logs.
func (m *Manager) remove(gone []*Partition) {
	var logs []kafka.TopicPartition
	m.mu.Lock()
	for _, p := range gone {
		if _, exists := m.image.TopicInfoByID(p.id.ID); !exists {
			delete(m.counts, p.id.ID)
		}
		delete(m.byID, p.id)
		if m.byName[p.topicPartition] == p {
			delete(m.byName, p.topicPartition)
		}
		if !p.Attached() {
			logs = append(logs, p.topicPartition)
		}
	}
	m.mu.Unlock()
	for _, p := range gone {
		p.forget()
	}
	errs := m.options.Logs.DeleteAll(logs)
	for i, p := range slices.DeleteFunc(slices.Clone(gone), (*Partition).Attached) {
		if err := errs[i]; err != nil && (p.log != nil || !errors.Is(err, kafka.UnknownTopicOrPartition)) {
			m.options.Logger.Error("failed to remove the directory of a deleted partition",
				"partition", p.topicPartition.String(),
				"err", err)
		}
	}
}

// removeUnclaimed deletes the logs that were opened at startup, but whose partitions were deleted or reassigned
// before the manager took them into service.
func (m *Manager) removeUnclaimed(img *image.Image) {
	assigned := func(tp kafka.TopicPartition, id kafka.TopicID) bool {
		topic, _ := img.TopicInfoByID(id)
		spec, found := img.PartitionByID(kafka.TopicIDPartition{ID: id, Partition: tp.Partition})
		return found && m.has(spec) && topic.Name == tp.Topic
	}
	for _, log := range m.options.Logs.Logs() {
		topic, _ := img.TopicInfoByID(log.TopicID())
		if log.Predates(topic.FirstEpoch) || !assigned(log.TopicPartition(), log.TopicID()) {
			m.deleteLog(log.TopicPartition())
		}
	}
	for _, offline := range m.options.Logs.OfflineLogs() { // a log without a topic id may belong to an existing topic
		if !offline.TopicID.IsZero() && !assigned(offline.TopicPartition, offline.TopicID) {
			m.deleteLog(offline.TopicPartition)
		}
	}
}

func (m *Manager) deleteLog(tp kafka.TopicPartition) {
	if err := m.options.Logs.Delete(tp); err != nil {
		m.options.Logger.Error("failed to remove the directory of a deleted partition", "partition", tp.String(), "err", err)
	}
}

// forget marks a partition as deleted and wakes its waiters, so that its holders look it up again.
func (p *Partition) forget() {
	state := *p.state.Load()
	state.deleted = true
	_, state.elsewhere = p.manager.newest().PartitionByID(p.id)
	if state.followers != nil {
		state.followers.end()
	}
	p.state.Store(&state)
	p.noteLeader(nil, &state)
	p.applyLink(nil, &state)
	p.changed()
}

// LogConfig returns the topic settings that apply to the local log.
func LogConfig(cfg *settings.TopicConfig) storage.Config {
	segmentMs := cfg.SegmentMs
	if cfg.CleanupCompact && cfg.MaxCompactionLagMs > 0 { // the active segment is never cleaned (KIP-354)
		segmentMs = min(segmentMs, cfg.MaxCompactionLagMs)
	}
	return storage.Config{
		SegmentBytes:       cfg.SegmentBytes,
		SegmentMs:          segmentMs,
		SegmentJitterMs:    cfg.SegmentJitterMs,
		SegmentIndexBytes:  cfg.SegmentIndexBytes,
		IndexIntervalBytes: cfg.IndexIntervalBytes,
		FlushMessages:      cfg.FlushMessages,
		FlushMs:            cfg.FlushMs,
		FileDeleteDelay:    time.Duration(cfg.FileDeleteDelayMs) * time.Millisecond,
	}
}
