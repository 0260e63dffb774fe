package heavy

import (
	"errors"
	"path"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/vfs"
)

const (
	// diskTurnTimeout is how long a background I/O step waits for a slot at its disk before it proceeds without one, so
	// that a hung disk cannot block all background I/O.
	diskTurnTimeout = 250 * time.Millisecond
	// diskStep is the unit in which background work writes back or evicts a file under live traffic. A live flush then
	// waits behind one step instead of a whole file.
	diskStep = 512 << 10
	// loadStep is how much Load reads at once.
	loadStep = 256 << 10
)

// disk limits the concurrent background I/O operations on one disk.
type disk struct {
	prefix string        // path prefix of the files on this disk
	steps  chan struct{} // semaphore for the running steps
}

func newDisks(machine Machine) []disk {
	disks := make([]disk, max(len(machine.Disks), 1))
	for i := range disks {
		disks[i].steps = make(chan struct{}, max(machine.DiskSteps, 1))
	}
	for i, dir := range machine.Disks {
		disks[i].prefix = path.Clean(dir) + "/"
	}
	return disks
}

func (b *Budget) diskOf(file vfs.File) disk {
	for _, d := range b.disks[1:] {
		if strings.HasPrefix(file.Name(), d.prefix) {
			return d
		}
	}
	return b.disks[0]
}

// atDisk runs one I/O step on a file. Under live traffic it first waits, up to a timeout, for a slot at the file's
// disk.
func (b *Budget) atDisk(file vfs.File, step func()) {
	if b.Shared() {
		steps := b.diskOf(file).steps
		select {
		case steps <- struct{}{}:
			defer func() { <-steps }()
		case <-time.After(diskTurnTimeout):
		}
	}
	step()
}

// FS wraps a file system for background work. Its files are read, written and removed in steps that yield to live
// traffic.
func (b *Budget) FS(fsys vfs.FS) vfs.FS {
	if b == nil {
		return fsys
	}
	return &steppedFS{FS: fsys, budget: b}
}

type steppedFS struct {
	vfs.FS
	budget *Budget
}

func (s *steppedFS) Create(name string) (vfs.File, error) { return s.stepped(s.FS.Create(name)) }

func (s *steppedFS) Open(name string) (vfs.File, error) { return s.stepped(s.FS.Open(name)) }

func (s *steppedFS) OpenReadWrite(name string) (vfs.File, error) {
	return s.stepped(s.FS.OpenReadWrite(name))
}

func (s *steppedFS) Remove(name string) error {
	s.budget.Evict(s.FS, name)
	return s.FS.Remove(name)
}

func (s *steppedFS) stepped(file vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return s.budget.File(file), nil
}

// File wraps a file for background work. ReadAt and WriteAt are split into steps that yield to live traffic.
func (b *Budget) File(file vfs.File) vfs.File {
	if b == nil {
		return file
	}
	return &steppedFile{File: file, budget: b}
}

type steppedFile struct {
	vfs.File
	budget *Budget
}

func (f *steppedFile) ReadAt(p []byte, off int64) (read int, err error) {
	for step := range f.budget.Steps(p) {
		n, err := vfs.ReadResident(f.File, step, off+int64(read))
		if errors.Is(err, vfs.ErrNotResident) {
			n, err = f.readFromDisk(step, off+int64(read))
		}
		read += n
		if err != nil {
			return read, err
		}
	}
	return read, nil
}

func (f *steppedFile) readFromDisk(p []byte, off int64) (n int, err error) {
	f.budget.atDisk(f.File, func() { n, err = vfs.ReadFromDisk(f.File, p, off) })
	return n, err
}

func (f *steppedFile) WriteAt(p []byte, off int64) (written int, err error) {
	for step := range f.budget.Steps(p) {
		at := off + int64(written)
		n, err := f.File.WriteAt(step, at)
		written += n
		if err != nil || n < len(step) {
			return written, err
		}
		if err := f.writeBack(at/diskStep*diskStep, (at+int64(n))/diskStep*diskStep); err != nil {
			return written, err
		}
	}
	return written, nil
}

func (f *steppedFile) writeBack(from, to int64) (err error) {
	if from < to && f.budget.Shared() {
		f.budget.atDisk(f.File, func() { err = vfs.WriteBack(f.File, from, to-from) })
	}
	return err
}

// Load reads a region into the page cache. The kernel may evict it again at any time.
func (b *Budget) Load(region vfs.Region) error {
	file := region.File()
	if stepped, ok := file.(*steppedFile); ok {
		file = stepped.File
	}
	if b.isResident(vfs.NewRegion(file, region.Position(), region.Size(), nil)) {
		return nil
	}
	// Read the whole region without probing again. The probe above loaded the pages that it tested, so a second probe
	// would succeed even if their neighbours are missing.
	region = vfs.NewRegion(b.File(file), region.Position(), region.Size(), nil)
	var buffer *[loadStep]byte
	if b == nil {
		buffer = new([loadStep]byte)
	} else {
		buffer = b.buffers.Get().(*[loadStep]byte)
		defer b.buffers.Put(buffer)
	}
	for at := int64(0); at < region.Size(); at += loadStep {
		if _, err := region.ReadAt(buffer[:min(region.Size()-at, loadStep)], at); err != nil {
			return err
		}
	}
	return nil
}

// isResident reports whether a region is in the page cache. It probes in steps, because a probe may trigger read-ahead.
func (b *Budget) isResident(region vfs.Region) bool {
	for at := int64(0); at < region.Size(); at += loadStep {
		b.Yield()
		if !region.Slice(at, min(region.Size()-at, loadStep)).Resident() {
			return false
		}
	}
	return true
}

// Evict drops a file from the page cache in steps. Call it before removing or replacing the file, which would make the
// kernel drop all pages at once, taking about 0.1 s per GB. Evict is best effort, and does nothing without live
// traffic.
func (b *Budget) Evict(fsys vfs.FS, name string) {
	if !b.Shared() {
		return
	}
	info, err := fsys.Stat(name)
	if err != nil || info.Size() <= diskStep {
		return
	}
	file, err := fsys.Open(name)
	if err != nil {
		return
	}
	defer file.Close()
	for at := int64(0); at < info.Size(); at += diskStep {
		b.Yield()
		vfs.Evict(file, at, diskStep)
	}
}
