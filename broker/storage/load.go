package storage

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// Known reports whether the cluster's metadata assigns a partition to this broker, and returns its log settings.
type Known func(tp kafka.TopicPartition, id kafka.TopicID) (Config, bool)

// LoadResult describes the state in which Load found the log directories.
type LoadResult struct {
	Clean   bool         // every directory was shut down cleanly
	LeftIn  int64        // the broker epoch at the clean shutdown; −1 if unknown or the directories disagree
	Strays  []string     // the new paths of the partition directories that were renamed as strays
	Offline []OfflineLog // logs that could not be opened
	// Truncated is set if recovery removed more than an incomplete last batch from a log, which a killed process alone
	// cannot explain, or found a journal corrupt or missing. It stays set across restarts until SetBrokerEpoch is called.
	Truncated bool
	// Torn is set if recovery removed an incomplete last batch from a log, or an incomplete last frame from a journal. It
	// stays set across restarts until SetBrokerEpoch is called.
	Torn bool
}

// loadWorkers limits how many logs are opened concurrently. After an unclean shutdown each scans its active segment,
// so the work is bound by the disk, not the CPU.
const loadWorkers = 8

// Load opens all logs, and recovers those that were not shut down cleanly. Call it only once all committed metadata is
// known, because it renames the directories of unknown topics as strays. A log that cannot be opened is reported, and
// does not affect the others.
func (m *Manager) Load(ctx context.Context, known Known) (LoadResult, error) {
	result := LoadResult{Clean: true, LeftIn: -1}
	saved, err := loadSavedLogs(m.env.store)
	if err != nil {
		return result, err
	}
	if err := m.takeUpNotes(saved); err != nil {
		return result, err
	}
	if err := m.replayJournals(); err != nil {
		return result, err
	}
	loader := &loader{Manager: m, known: known, saved: saved}
	for _, dir := range m.dirs {
		strays, err := loader.loadDirectory(ctx, dir)
		result.Strays = append(result.Strays, strays...)
		if ctx.Err() != nil {
			return result, ctx.Err()
		}
		if err != nil {
			_ = dir.fail(err) // reported by dir.err; the other log directories stay online
		}
		result.Clean = result.Clean && dir.wasClean && dir.err() == nil
	}
	if err := m.adoptDisplaced(); err != nil {
		return result, err
	}
	other := func(dir *directory) bool { return dir.leftIn != m.dirs[0].leftIn }
	if result.Clean && !slices.ContainsFunc(m.dirs, other) {
		result.LeftIn = m.dirs[0].leftIn
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, offline := range m.offline {
		result.Offline = append(result.Offline, offline)
	}
	m.loaded, result.Truncated, result.Torn = true, m.env.truncated.Load(), m.env.torn.Load()
	return result, m.someDirectory()
}

// loader extends Manager with the state that Load needs.
type loader struct {
	*Manager
	known Known
	saved map[[logKeySize]byte]*savedLog // each log's state from the state database, by key prefix; read-only
}

// loadDirectory opens the logs of one log directory, and resumes pending deletions of partition directories.
func (m *loader) loadDirectory(ctx context.Context, dir *directory) (strays []string, err error) {
	if dir.err() != nil {
		return nil, nil // the log directory could not be opened
	}
	if err := dir.takeCleanMarker(); err != nil {
		return nil, err
	}
	names, err := m.env.fs.List(dir.path)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex // guards strays
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(loadWorkers)
	for _, name := range names {
		partitionDir := path.Join(dir.path, name)
		switch {
		case name == truncatedMarkerName:
			m.env.truncated.Store(true)
			continue
		case name == tornMarkerName:
			m.env.torn.Store(true)
			continue
		case strings.HasSuffix(name, strayDirSuffix):
			continue
		case strings.HasSuffix(name, lostDirSuffix):
			m.noteLost(partitionDir)
			continue
		case strings.HasSuffix(name, deletedDirSuffix):
			group.Go(func() error { return m.env.fs.RemoveAll(partitionDir) })
			continue
		case strings.HasSuffix(name, futureDirSuffix): // a resumed move starts a new copy
			m.removeLater(partitionDir, 0)
			continue
		case strings.HasSuffix(name, damagedDirSuffix):
			m.takeUpDamaged(dir, name)
			continue
		case strings.HasSuffix(name, parkedDirSuffix), strings.HasSuffix(name, unsureDirSuffix):
			group.Go(func() error { return m.takeUpParked(dir, name) })
			continue
		}
		tp, ok := parsePartitionDirName(name)
		if !ok {
			continue
		}
		group.Go(func() error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			stray, err := m.loadLog(dir, partitionDir, tp)
			if stray != "" {
				mu.Lock()
				defer mu.Unlock()
				strays = append(strays, stray)
			}
			return err
		})
	}
	err = group.Wait() // the goroutines append to strays
	return strays, err
}

func (m *Manager) isDirectory(name string) bool {
	info, err := m.env.fs.Stat(name)
	return err == nil && info.IsDir()
}

// loadLog opens one log, and returns its new path if it was renamed as a stray. It only returns errors that make the
// whole log directory unusable.
func (m *loader) loadLog(dir *directory, partitionDir string, tp kafka.TopicPartition) (string, error) {
	id, err := readPartitionMetadata(m.env.fs, partitionDir)
	if err != nil {
		if !m.isDirectory(partitionDir) {
			return "", nil
		}
		if hasRecords(m.env.fs, partitionDir) {
			// The topic id of these records is unknown, so they must not be treated as a stray log.
			err = storageError("a log without a topic id is not re-replicated; restore "+metadataFileName+" in "+partitionDir+
				" and restart", err)
			m.putOffline(dir, tp, id, err)
			return "", nil
		}
		return m.putAside(dir, partitionDir, tp, id, "the log of an unknown topic") // a crash has interrupted Create
	}
	config, found := m.known(tp, id)
	if !found {
		return m.loadUnknown(dir, partitionDir, tp, id)
	}
	if m.recreatedElsewhere(dir, tp, id) && !m.Unsettled(kafka.TopicIDPartition{ID: id, Partition: tp.Partition}) {
		return m.putAside(dir, partitionDir, tp, id,
			"the discarded log of a partition that was recreated in another directory")
	}
	l := m.newLog(dir, tp, id, config)
	saved := m.saved[[logKeySize]byte(l.keys.prefix)]
	if (saved == nil || saved.home != dir.id) && l.belongsHere() {
		if err := m.env.setHome(l.keys, dir.id); err != nil {
			return "", err
		}
	}
	if err := l.open(dir.wasClean && (saved == nil || saved.note == nil), m.displacementOf(l), saved); err != nil {
		if dirErr := dir.err(); dirErr != nil {
			err = dirErr
		}
		m.env.logger.Error("failed to open log", "partition", tp.String(), "err", err)
		offline := OfflineLog{TopicPartition: tp, TopicID: id, Dir: dir.path, sealed: m.openSealed(l, saved, err)}
		offline.Err = storageError(fmt.Sprintf("open log %s", partitionDir), err)
		m.mu.Lock()
		defer m.mu.Unlock()
		m.noteOffline(offline)
		return "", nil
	}
	if l.Predates(m.deletionOf(l.partition()).FirstEpoch) {
		l.retire()
		return "", m.deleteOutdated(dir, tp.String(), tp, l.partition())
	}
	m.mu.Lock()
	other := m.logs[tp]
	if other == nil {
		m.logs[tp] = l
		m.resumeRequestedMove(l, saved)
	} else {
		delete(m.logs, tp)
	}
	m.mu.Unlock()
	if other != nil { // the operator must decide which copy is correct
		m.putOffline(dir, tp, id, storageError(fmt.Sprintf("open log %s", partitionDir),
			fmt.Errorf("the partition also exists in %s", other.dir().path)))
		other.retire()
		l.retire()
	}
	return "", nil
}

// loadUnknown handles a partition directory that belongs to no replica of this broker: it parks the directory for
// upload, deletes it, or renames it as a stray. It returns the new path of a stray.
func (m *loader) loadUnknown(dir *directory, partitionDir string, tp kafka.TopicPartition, id kafka.TopicID,
) (string, error) {
	partition := kafka.TopicIDPartition{ID: id, Partition: tp.Partition}
	if settled, err := m.settleDeleted(dir, tp, partition); settled {
		return "", err
	}
	if m.deleted != nil && m.deleted(partition) {
		return "", m.deleteOffline(OfflineLog{TopicPartition: tp, TopicID: id, Dir: dir.path})
	}
	return m.putAside(dir, partitionDir, tp, id, "the log of an unknown topic, or of a partition that is not assigned to "+
		"this broker,")
}

// recreatedElsewhere reports whether a partition also exists in another log directory, to which it is assigned.
func (m *Manager) recreatedElsewhere(dir *directory, tp kafka.TopicPartition, id kafka.TopicID) bool {
	if m.env.assigned == nil {
		return false
	}
	assigned := m.env.assigned(kafka.TopicIDPartition{ID: id, Partition: tp.Partition})
	return assigned != dir.id && slices.ContainsFunc(m.dirs, func(other *directory) bool {
		return other.id == assigned && m.isDirectory(path.Join(other.path, tp.String()))
	})
}

// hasRecords reports whether a partition directory contains a non-empty segment. It returns true if an I/O error
// prevents the check.
func hasRecords(fsys vfs.FS, dir string) bool {
	names, err := fsys.List(dir)
	if err != nil {
		return true
	}
	for _, name := range names {
		if !strings.HasSuffix(name, logSuffix) {
			continue
		}
		if info, err := fsys.Stat(path.Join(dir, name)); err != nil || info.Size() > 0 {
			return true
		}
	}
	return false
}

func (m *Manager) putOffline(dir *directory, tp kafka.TopicPartition, id kafka.TopicID, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.noteOffline(OfflineLog{TopicPartition: tp, TopicID: id, Dir: dir.path, Err: err})
}

// noteOffline records a log that could not be opened. The caller must hold mu.
func (m *Manager) noteOffline(offline OfflineLog) {
	if _, known := m.offline[offline.TopicPartition]; !known {
		m.env.metrics.offlineLogs.Inc()
	}
	m.offline[offline.TopicPartition].sealed.close()
	m.offline[offline.TopicPartition] = offline
}

// putAside renames an unused partition directory as a stray. Only the operator or an erasure deletes it.
func (m *Manager) putAside(
	dir *directory, partitionDir string, tp kafka.TopicPartition, id kafka.TopicID, what string,
) (string, error) {
	stray := path.Join(dir.path, asideName(tp, kafka.NewUUID(), strayDirSuffix))
	if err := m.env.fs.Rename(partitionDir, stray); err != nil {
		return "", err
	}
	m.env.logger.Warn(what+" was renamed and is no longer served; delete it if you do not need it", "directory", stray,
		"topic_id", id.String())
	return stray, m.env.fs.SyncDir(dir.path)
}

func (m *Manager) newLog(dir *directory, tp kafka.TopicPartition, id kafka.TopicID, config Config) *Log {
	l := &Log{
		topicPartition: tp,
		id:             id,
		keys:           keysOf(id, tp.Partition),
		env:            m.env,
		flushing:       make(chan struct{}, 1),
		swapping:       make(chan struct{}, 1),
		leadershipLock: make(chan struct{}, 1),
		saving:         make(chan struct{}, 1),
		epoch:          kafka.NoLeaderEpoch,
		config:         config.withDefaults(),
		rolled:         nothingRolled,
		epochsStale:    epochsCurrent,
	}
	l.at.Store(&residence{log: l, dir: dir, partitionDir: newPartitionDir(dir.path, tp.String())})
	l.policy.Store(int32(m.policy))
	l.stableBound.Store(noUnstable)
	l.cleaned.Store(&[copies]Cleaned{})
	return l
}

// remote returns the range of the log's offsets that is in the bucket, and whether the partition is tiered.
func (l *Log) remote() (remote RemoteRange, tiered bool) {
	return l.env.remote(kafka.TopicIDPartition{ID: l.id, Partition: l.topicPartition.Partition})
}

// remoteEnd returns the remote end offset. The bucket holds all records from the log start offset up to it.
func (l *Log) remoteEnd() int64 {
	remote, _ := l.remote()
	return remote.EndOffset
}
