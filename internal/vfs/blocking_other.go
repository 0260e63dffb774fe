//go:build !linux || !(amd64 || arm64)

package vfs

import "os"

// syncData does a full sync, including metadata, because not every system has an fdatasync that reaches the disk. On
// macOS only F_FULLFSYNC does, which os.File.Sync uses.
func syncData(file *os.File) error { return file.Sync() }

func syncAll(file *os.File) error { return file.Sync() }

func remove(name string) error { return os.Remove(name) }

func rename(oldName, newName string) error { return os.Rename(oldName, newName) }

// ReadFromDisk is equivalent to File.ReadAt on this platform.
func ReadFromDisk(file File, p []byte, off int64) (int, error) {
	file, operation := beginOn(file)
	defer operation.End()
	return file.ReadAt(p, off)
}

// WriteBack does nothing on this platform. The next sync writes the data.
func WriteBack(File, int64, int64) error { return nil }
