package storage

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// generations tells to which partition directories journal entries apply. A generation has several only if an operator
// has copied a directory.
type generations struct {
	dirs map[kafka.UUID][]string
	// unlisted has an error for each log directory in which a listing has failed, so that a generation may be unknown.
	unlisted map[string]error
}

// findGenerations lists the partition directories of log directories, including those that are not in service.
func findGenerations(fsys vfs.FS, logDirs ...string) generations {
	found := generations{dirs: map[kafka.UUID][]string{}, unlisted: map[string]error{}}
	var mu sync.Mutex // guards found.dirs
	for _, logDir := range logDirs {
		var group errgroup.Group
		group.SetLimit(loadWorkers)
		names, err := fsys.List(logDir)
		for _, name := range names {
			if _, named := parseAnyDirName(name); !named || strings.HasSuffix(name, deletedDirSuffix) {
				continue
			}
			group.Go(func() error {
				dir := path.Join(logDir, name)
				files, err := fsys.List(dir)
				if generation := generationIn(files); !generation.IsZero() {
					mu.Lock()
					defer mu.Unlock()
					found.dirs[generation] = append(found.dirs[generation], dir)
				}
				if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
					return nil
				}
				return err
			})
		}
		waitErr := group.Wait()
		found.unlisted[logDir] = cmp.Or(err, waitErr)
	}
	return found
}

// needsJournal reports whether a partition of a log directory has a generation. It ignores one that an operator has
// moved from another online directory, whose journal has its entries.
func (m *Manager) needsJournal(dir *directory, g generations) bool {
	return slices.ContainsFunc(slices.Concat(slices.Collect(maps.Values(g.dirs))...), func(partitionDir string) bool {
		if path.Dir(partitionDir) != path.Clean(dir.path) {
			return false
		}
		tp, _ := parseAnyDirName(path.Base(partitionDir))
		id, err := readPartitionMetadata(m.env.fs, partitionDir)
		from := m.serving(m.expectedDirectory(kafka.TopicIDPartition{ID: id, Partition: tp.Partition}))
		return err != nil || from == nil || from == dir
	})
}

// eachRun visits the bytes that a log directory's journal has for segments, in order for each segment. It joins
// adjacent entries, because a system call for each small one would be slow.
func (g generations) eachRun(fsys vfs.FS, logDir string, visit func(segment string, position int64, data []byte) error,
) (journalFindings, error) {
	runs, buffered := map[kafka.UUID]*journalEntry{}, 0
	emit := func(run *journalEntry) (err error) {
		for _, dir := range g.dirs[run.generation] {
			err = errors.Join(err, visit(segmentPath(dir, run.baseOffset, logSuffix), run.position, run.data))
		}
		delete(runs, run.generation)
		buffered -= len(run.data)
		return err
	}
	emitAll := func() (err error) {
		for _, run := range runs {
			emitErr := emit(run)
			err = cmp.Or(err, emitErr)
		}
		return err
	}
	found, err := readJournal(fsys, logDir, func(entry journalEntry) (err error) {
		if g.dirs[entry.generation] == nil {
			return g.unlisted[logDir]
		}
		run := runs[entry.generation]
		if run != nil && (run.baseOffset != entry.baseOffset || run.position+int64(len(run.data)) != entry.position) {
			run, err = nil, emit(run)
		}
		if run == nil {
			run = &journalEntry{generation: entry.generation, baseOffset: entry.baseOffset, position: entry.position}
			runs[entry.generation] = run
		}
		run.data = append(run.data, entry.data...)
		if buffered += len(entry.data); buffered >= maxFrameSize && err == nil {
			err = emitAll()
		}
		return err
	})
	if err != nil {
		return found, err
	}
	return found, emitAll()
}

// replayJournals writes the entries of the journals into the segments, syncs those, and empties the journals. It runs
// before any log is opened, because an operator may have moved a partition to another log directory.
func (m *Manager) replayJournals() error {
	var online []string
	for _, dir := range m.dirs {
		if dir.err() == nil {
			online = append(online, dir.path)
		}
	}
	find := sync.OnceValue(func() generations { return findGenerations(m.env.fs, online...) })
	for _, dir := range m.dirs {
		if dir.err() != nil {
			continue
		}
		names := journalPaths(dir.path)
		if _, err := m.env.fs.Stat(path.Join(dir.path, cleanMarkerName)); err == nil ||
			!m.env.hasJournal && m.isGone(names[0]) && m.isGone(names[1]) {
			continue
		}
		switch err := m.replay(dir.journal, find()); {
		case vfs.Full(err):
			return fmt.Errorf("replay the journal of %s: free some disk space, and start again: %w", dir.path, err)
		case err != nil:
			_ = dir.fail(fmt.Errorf("replay the journal: %w", err)) // reported by dir.err
		}
	}
	return nil
}

func (m *Manager) replay(j *journal, g generations) error {
	env := j.dir.env
	segments := replayedSegments{env: env, files: map[string]vfs.File{}}
	found, err := g.eachRun(env.fs, j.dir.path, segments.write)
	if err = errors.Join(err, segments.syncAndClose()); err != nil {
		return err
	}
	// Without a generation, the files were never complete, or nothing relies on them.
	if (found.missing > 0 || found.damage != nil) && m.needsJournal(j.dir, g) {
		reason := fs.ErrNotExist
		if found.damage != nil {
			reason = found.damage
		}
		env.logger.Error("the journal is corrupt or missing; logs may lack their last records", "directory", j.dir.path,
			"err", reason)
		j.dir.markTruncated(false)
	} else if found.torn {
		j.dir.markTruncated(true)
	}
	for i, name := range journalPaths(j.dir.path) {
		info, err := env.fs.Stat(name)
		if errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() < journalHeaderSize {
			continue // start completes it, because that needs disk space
		}
		f, err := j.openEmpty(name, uint64(i))
		if err != nil {
			return err
		}
		if err := f.file.Close(); err != nil {
			return err
		}
	}
	return nil
}

// replayedSegments holds the segments that a replay has written and not yet synced.
type replayedSegments struct {
	env   *environment
	files map[string]vfs.File
}

// write writes even bytes that the segment seems to have: after a failed sync, they are only in the page cache. It
// leaves a segment that is missing or ends before position to recovery, which knows the flushed offset.
func (r replayedSegments) write(segment string, position int64, data []byte) (err error) {
	file := r.files[segment]
	if file == nil {
		if len(r.files) >= r.env.files.capacity {
			if err := r.syncAndClose(); err != nil {
				return err
			}
		}
		if file, err = r.env.fs.OpenReadWrite(segment); errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
		r.files[segment] = file
	}
	size, err := file.Size()
	if err == nil && size >= position {
		_, err = file.WriteAt(data, position)
	}
	return err
}

func (r replayedSegments) syncAndClose() error {
	var group errgroup.Group
	group.SetLimit(flushWorkers)
	for _, file := range r.files {
		group.Go(func() error { return errors.Join(file.SyncData(), file.Close()) })
	}
	clear(r.files)
	return group.Wait()
}

// DumpedJournal says that the journal has records that a segment lacks, as after a power loss.
type DumpedJournal struct {
	File     string `json:"file"`     // the segment
	Position int64  `json:"position"` // the segment is complete below it
}

const notReplayed = "the journal has records that this segment lacks: start the node to write them back"

// String prints the finding in one line.
func (d DumpedJournal) String() string {
	return VerifyProblem{File: d.File, Position: d.Position, Message: notReplayed}.String()
}

// findNotReplayed compares segments with their journal. name is a file, a partition directory or a log directory.
func findNotReplayed(fsys vfs.FS, name string, isDir bool) (lacking []DumpedJournal, _ journalFindings, _ error) {
	dir := name
	if !isDir {
		dir = path.Dir(name)
	}
	names, err := fsys.List(dir)
	if err != nil {
		return nil, journalFindings{}, nil // the caller reports it, if it needs the directory
	}
	var g generations
	switch generation := generationIn(names); {
	case !generation.IsZero():
		g.dirs, dir = map[kafka.UUID][]string{generation: {dir}}, path.Join(dir, "..")
	case isDir && slices.Contains(names, metaPropertiesName):
		g = findGenerations(fsys, dir)
	default:
		return nil, journalFindings{}, nil
	}
	first := map[string]int64{}
	found, err := g.eachRun(fsys, dir, func(segment string, position int64, data []byte) error {
		if _, known := first[segment]; known || !isDir && segment != path.Clean(name) {
			return nil
		}
		has, err := hasBytes(fsys, segment, position, data)
		if !has {
			first[segment] = position
		}
		return err
	})
	for _, segment := range slices.Sorted(maps.Keys(first)) {
		lacking = append(lacking, DumpedJournal{File: segment, Position: first[segment]})
	}
	return lacking, found, err
}

func hasBytes(fsys vfs.FS, name string, position int64, data []byte) (bool, error) {
	file, err := fsys.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	found := make([]byte, len(data))
	n, err := file.ReadAt(found, position)
	if err == io.EOF {
		err = nil
	}
	return bytes.Equal(found[:n], data), errors.Join(err, file.Close())
}
