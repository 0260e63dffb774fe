package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// ErrLocked is returned by Lock if the lock is already held.
var ErrLocked = errors.New("locked by another process")

const (
	fileMode = 0o644
	// dirMode denies access to users other than the owner and its group, whatever the umask. The directories hold records
	// and SCRAM credentials.
	dirMode = 0o750
)

// OS returns the operating system's file system. Names are ordinary OS paths.
func OS() FS { return osFS{} }

type osFS struct{}

// Shared is like OS, but creates directories with mode 0755 (before umask). It is for output that other users read,
// such as an exported table.
func Shared() FS { return sharedFS{} }

type sharedFS struct{ osFS }

func (sharedFS) MkdirAll(dir string) error { return os.MkdirAll(dir, 0o755) }

func (osFS) Create(name string) (File, error) {
	return openFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
}

func (osFS) Open(name string) (File, error) { return openFile(name, os.O_RDONLY) }

func (osFS) OpenReadWrite(name string) (File, error) { return openFile(name, os.O_RDWR) }

func (osFS) Remove(name string) error { return remove(name) }

func (osFS) RemoveAll(name string) error { return os.RemoveAll(name) }

func (osFS) Rename(oldName, newName string) error { return rename(oldName, newName) }

func (osFS) MkdirAll(dir string) error { return os.MkdirAll(dir, dirMode) }

func (osFS) Stat(name string) (os.FileInfo, error) { return os.Stat(name) }

func (osFS) List(dir string) ([]string, error) {
	folder, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	defer folder.Close()
	names, err := folder.Readdirnames(-1)
	if err != nil {
		return nil, err
	}
	slices.Sort(names)
	return names, nil
}

func (osFS) SyncDir(dir string) error {
	folder, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(syncAll(folder), folder.Close())
}

// Lock implements FS with flock. The lock belongs to the open file, so a second Lock fails even in the same process,
// and the kernel releases the lock when the process exits.
func (osFS) Lock(name string) (io.Closer, error) {
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, fileMode)
	if err != nil {
		return nil, err
	}
	err = control(file, func(fd int) error { return unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB) })
	if err == nil {
		return file, nil
	}
	if errors.Is(err, unix.EWOULDBLOCK) {
		err = ErrLocked
	}
	return nil, errors.Join(&fs.PathError{Op: "lock", Path: name, Err: err}, file.Close())
}

func (osFS) Space(dir string) (Space, error) {
	var stat unix.Statfs_t
	for {
		err := unix.Statfs(dir, &stat)
		if err == nil {
			return spaceOf(&stat), nil
		}
		if !errors.Is(err, unix.EINTR) {
			return Space{}, &fs.PathError{Op: "statfs", Path: dir, Err: err}
		}
	}
}

func spaceOf(stat *unix.Statfs_t) Space {
	unit := fragment(stat)
	return Space{TotalBytes: int64(stat.Blocks) * unit, FreeBytes: int64(stat.Bavail) * unit}
}

// osFile is an os.File, whose ReadAt and WriteAt are pread and pwrite.
type osFile struct{ *os.File }

func openFile(name string, flag int) (File, error) {
	file, err := os.OpenFile(name, flag, fileMode)
	if err != nil {
		return nil, err
	}
	if flag&os.O_RDWR != 0 {
		keepAccessTime(file)
	}
	return osFile{file}, nil
}

func (f osFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

func (f osFile) Sync() error { return syncAll(f.File) }

func (f osFile) SyncData() error { return syncData(f.File) }

func (f osFile) OSFile() *os.File { return f.File }

// control calls call with the file's descriptor, which cannot be closed until call returns. It retries on EINTR.
func control(file *os.File, call func(fd int) error) error {
	conn, err := file.SyscallConn()
	if err != nil {
		return err
	}
	var callErr error
	err = conn.Control(func(fd uintptr) {
		for {
			if callErr = call(int(fd)); !errors.Is(callErr, unix.EINTR) {
				return
			}
		}
	})
	return errors.Join(err, callErr)
}
