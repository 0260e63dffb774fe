package storage

import (
	"errors"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

func TestDeletingAPartitionInTwoDirectoriesLeavesNoCopyThatBlocksErasures(t *testing.T) {
	files := vfs.NewMem()
	open := func(dirs ...Directory) *Manager {
		m, err := NewManager(ManagerOptions{FS: files, Dirs: dirs, Store: newMemoryStore()})
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	dirs := []Directory{{Path: "a"}, {Path: "b"}}
	for _, dir := range dirs {
		m := open(dir)
		_, err := m.Create(testTopic, testID, Config{}, kafka.UUID{})
		if err = errors.Join(err, m.Close()); err != nil {
			t.Fatal(err)
		}
	}
	m := open(dirs...)
	_, err := m.Load(t.Context(), func(kafka.TopicPartition, kafka.TopicID) (Config, bool) { return Config{}, true })
	if err = errors.Join(err, m.Delete(testTopic), purgeTestTopic(m), m.Close()); err != nil {
		t.Error(err)
	}
	for _, dir := range dirs {
		if _, err := files.Stat(dir.Path + "/" + testTopic.String()); err == nil {
			t.Errorf("%s still has the partition", dir.Path)
		}
	}
}
