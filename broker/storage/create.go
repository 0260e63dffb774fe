package storage

import (
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
)

// NewLog describes a log to create.
type NewLog struct {
	TopicPartition kafka.TopicPartition
	TopicID        kafka.TopicID
	Config         Config
	// Directory is the id of the log directory. Zero selects the one with the fewest logs. For a partition that is new to
	// this broker, a directory requested earlier through Manager.Move takes precedence.
	Directory kafka.UUID
	// Replaceable allows a corrupt log to be replaced with an empty one, because another broker leads and the partition no
	// longer relies on this replica's records.
	Replaceable bool
	// LastCopy is set if other replicas may lack committed records, because of an unclean election. A corrupt log that is
	// replaced is then preserved as lost records.
	LastCopy bool
	// Copied is set if the log will fetch its records from another replica. If the partition was previously in another log
	// directory, the new log then starts from scratch instead of at the former end offset.
	Copied bool
	// Restored describes the records that precede the new log, which are in the bucket and were never on this broker. It
	// may be nil.
	Restored *RestoredLog
}

// RestoredLog is the initial state of a log whose records are all in the bucket.
type RestoredLog struct {
	Remote RemoteRange
	Epochs epochs.History // the leader epochs of the remote segments
	// Producers is the producer state at the remote end offset, in Kafka's .snapshot format, or nil if it is unknown.
	Producers []byte
}

// CreatedLog is the result of creating a log.
type CreatedLog struct {
	Log *Log
	Err error
}

// createWorkers limits how many logs are created concurrently. Concurrent syncs share one wait for the disk.
const createWorkers = 16

// CreateAll creates several logs concurrently, like Create. The results are in the order of wanted.
func (m *Manager) CreateAll(wanted []NewLog) []CreatedLog {
	created := make([]CreatedLog, len(wanted))
	var group errgroup.Group
	group.SetLimit(createWorkers)
	for i, w := range wanted {
		group.Go(func() error {
			created[i].Log, created[i].Err = m.createLog(w)
			return nil
		})
	}
	_ = group.Wait() // the errors are in created
	m.syncParents(created)
	if err := m.saveStarts(created); err != nil {
		m.env.logger.Warn("failed to save the start offsets of new logs; the next checkpoint retries it", "err", err)
	}
	return created
}

// saveStarts durably saves the offsets of the logs, with one sync for all. Recovery needs them to notice that a new log
// has lost its first segment.
func (m *Manager) saveStarts(created []CreatedLog) error {
	saved := false
	for _, one := range created {
		if one.Err != nil {
			continue
		}
		if err := one.Log.saveCheckpoint(); err != nil {
			return err
		}
		saved = true
	}
	if !saved {
		return nil
	}
	return m.env.syncStore()
}

// syncParents makes new partition directories durable with one sync per log directory, instead of one in the first
// flush of each log.
func (m *Manager) syncParents(created []CreatedLog) {
	fresh := map[*directory][]*CreatedLog{}
	for i := range created {
		if l := created[i].Log; l != nil && l.takeParentUnsynced() {
			fresh[l.dir()] = append(fresh[l.dir()], &created[i])
		}
	}
	for dir, logs := range fresh {
		if err := m.env.fs.SyncDir(dir.path); err != nil {
			err = dir.fail(fmt.Errorf("sync new directories: %w", err))
			for _, one := range logs {
				one.Err = err
			}
		}
	}
}

// takeParentUnsynced clears parentUnsynced, and reports whether the caller must sync the log directory.
func (l *Log) takeParentUnsynced() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	unsynced := l.parentUnsynced
	l.parentUnsynced = false
	return unsynced
}

// Create returns a partition's log, creating it if necessary. directory is the id of the log directory to use, or zero
// for the one with the fewest logs. The new partition directory becomes durable with the log's first flush.
//
// A partition is never silently recreated. Create fails if the log directory is unknown or the log is in another one.
// It also fails if the state database shows flushed records of a missing log, because a new log would hide their loss.
func (m *Manager) Create(tp kafka.TopicPartition, id kafka.TopicID, config Config, directory kafka.UUID) (*Log, error) {
	return m.createLog(NewLog{TopicPartition: tp, TopicID: id, Config: config, Directory: directory})
}

func (m *Manager) createLog(wanted NewLog) (*Log, error) {
	tp, id := wanted.TopicPartition, wanted.TopicID
	if err := m.deleteParked(kafka.TopicIDPartition{ID: id, Partition: tp.Partition}, true); err != nil {
		return nil, err
	}
	if wanted.Replaceable {
		if err := errors.Join(m.dropDamaged(tp, wanted.LastCopy), m.dropMisplaced(wanted)); err != nil {
			return nil, err
		}
	}
	m.lockIdle(tp)
	l, err := m.existing(tp, id, wanted.Directory)
	if l != nil || err != nil {
		m.mu.Unlock()
		return l, err
	}
	dir, err := m.chooseDirectory(wanted.Directory)
	if err != nil {
		m.mu.Unlock()
		return nil, err
	}
	preferred := m.preferred[tp]
	delete(m.preferred, tp)
	done := m.reserve(tp)
	m.mu.Unlock()
	defer done()

	if dir, err = m.prefer(&wanted, dir, preferred); err != nil {
		return nil, err
	}
	l = m.newLog(dir, tp, id, wanted.Config)
	if err = m.vacate(l); err == nil {
		err = m.moveIn(l, &wanted)
	}
	if err == nil {
		err = l.create(wanted.Restored)
	}
	if err != nil {
		err = dir.failIfDiskError(err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		err = storageError(fmt.Sprintf("create log %s", l.partitionDir().path()), err)
		var missing *MissingError
		if errors.As(err, &missing) {
			m.noteOffline(OfflineLog{TopicPartition: tp, TopicID: id, Dir: dir.path, Err: err})
		}
		return nil, err
	}
	m.logs[tp] = l
	if l.awaitsBucket() {
		retry.Wake(m.env.recall)
	}
	return l, nil
}

// lockIdle waits until a partition's directory is not being created or renamed, and returns with mu held.
func (m *Manager) lockIdle(tp kafka.TopicPartition) {
	m.mu.Lock()
	for m.busy[tp] != nil {
		busy := m.busy[tp]
		m.mu.Unlock()
		<-busy
		m.mu.Lock()
	}
}

// existing returns a partition's log, or nil and no error if it must be created. It fails if the log is offline, has
// another topic id, is in the wrong log directory, or is missing after an unfinished move. m.mu must be held.
func (m *Manager) existing(tp kafka.TopicPartition, id kafka.TopicID, directory kafka.UUID) (*Log, error) {
	if offline, found := m.offline[tp]; found {
		return nil, offline.Err
	}
	l, unsettled := m.logs[tp], m.unsettled(kafka.TopicIDPartition{ID: id, Partition: tp.Partition})
	if l == nil && unsettled {
		return nil, fmt.Errorf("%s was being moved, and the metadata may name a directory that never held it: %w",
			tp, kafka.KafkaStorageError)
	}
	if l == nil {
		return nil, nil
	}
	if l.id != id {
		return nil, fmt.Errorf("the log of %s has topic id %s, expected %s: %w", tp, l.id, id, kafka.InconsistentTopicID)
	}
	if !directory.IsZero() && l.DirectoryID() != directory && !unsettled {
		return nil, fmt.Errorf("the log of %s is in %s, but is assigned to the directory with id %s: %w",
			tp, l.dir().path, directory, kafka.KafkaStorageError)
	}
	return l, l.Err()
}

// reserve gives the caller exclusive use of a partition's directory until it calls done. m.mu must be held for reserve,
// but not for done.
func (m *Manager) reserve(tp kafka.TopicPartition) (done func()) {
	busy := make(chan struct{})
	m.busy[tp] = busy
	return func() {
		m.mu.Lock()
		delete(m.busy, tp)
		m.mu.Unlock()
		close(busy)
	}
}

// chooseDirectory returns the log directory with the wanted id or, for zero, the one with the fewest logs. m.mu must be
// held.
func (m *Manager) chooseDirectory(wanted kafka.UUID) (*directory, error) {
	if wanted.IsZero() {
		return m.emptiestDirectory()
	}
	if wanted == kafka.LostDirectory() {
		return nil, fmt.Errorf("an unclean election has set its log aside, and has not finished: %w",
			kafka.KafkaStorageError)
	}
	for _, dir := range m.dirs {
		if dir.id == wanted {
			return dir, dir.err()
		}
	}
	return nil, fmt.Errorf("its log directory (id %s) is not in log.dirs; unless another replica is the leader, add "+
		"that directory again, or move the partition's directory into one of log.dirs, and restart: %w",
		wanted, kafka.KafkaStorageError)
}

func (m *Manager) emptiestDirectory() (*directory, error) {
	counts := map[*directory]int{}
	for _, l := range m.logs {
		counts[l.dir()]++
	}
	var best *directory
	for _, dir := range m.dirs {
		if dir.err() == nil && (best == nil || counts[dir] < counts[best]) {
			best = dir
		}
	}
	if best == nil {
		return nil, fmt.Errorf("all log directories have failed: %w", kafka.KafkaStorageError)
	}
	return best, nil
}

// create creates the partition directory, partition.metadata and the first segment of a new log.
func (l *Log) create(restored *RestoredLog) (err error) {
	if restored != nil { // an interrupted restore may have saved other offsets
		if err := deleteKeys(l.env.store, l.keys, homeKind, targetKind, moveKind); err != nil {
			return err
		}
	}
	saved, err := l.loadSavedState()
	if err != nil {
		return err
	}
	remote, _ := l.remote()
	if restored != nil {
		remote = restored.Remote
	}
	logStart := max(saved.LogStartOffset, remote.StartOffset)
	start := max(logStart, remote.EndOffset)
	if restored == nil && saved.FlushedOffset <= logStart && kafka.IsInternalTopic(l.topicPartition.Topic) {
		start = logStart // copy the uploaded records too, so that coordinators can load without the bucket
	}
	if saved.FlushedOffset > start {
		return &MissingError{PartitionDir: l.partitionDir().path(), Start: start, EndOffset: saved.FlushedOffset}
	}
	// Delete the segment states and other keys left by an earlier log of the partition, because they describe that log's
	// files. The kinds listed here are kept.
	if err := deleteKeys(l.env.store, l.keys, checkpointKind, producerKind, homeKind, targetKind, moveKind); err != nil {
		return err
	}
	if err := l.env.fs.MkdirAll(l.partitionDir().path()); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			l.abandon()
		}
	}()
	if err := writePartitionMetadata(l.env.fs, l.partitionDir().path(), l.id); err != nil {
		return err
	}
	l.producers = newProducerState(start, &l.env.expireMs)
	l.endOffset.Store(start)
	l.publish(savedState{
		LogStartOffset: logStart, LocalStart: start, HighWatermark: start, FlushedOffset: start,
	})
	first, err := l.createSegment(start, l.env.fs.Create)
	if err != nil {
		return err
	}
	l.segments = []*segment{first}
	l.partitionDirUnsynced, l.parentUnsynced = true, true
	if restored != nil {
		err = l.inherit(restored, start)
	} else if remote.EndOffset > 0 {
		if err = l.forgetProducersAbove(start); err == nil { // drop producer state left by an earlier log of the partition
			err = l.checkNeedsRemoteState()
		}
	}
	if err != nil {
		return err
	}
	l.releaseActiveFile()
	return nil
}

// abandon cleans up after a log could not be created. It removes the partition directory unless that contains records,
// because a directory without a log would outlive its topic.
func (l *Log) abandon() {
	l.retire()
	if dir := l.partitionDir().path(); !hasRecords(l.env.direct, dir) {
		_ = l.env.direct.RemoveAll(dir) // if this fails, the next startup finds the directory
	}
}
