package testbed

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/vfs"
)

// The log directories of a node. It uses the second only if log.dirs says so.
const (
	FirstDirectory  = machine.DataDir + "/log"
	SecondDirectory = machine.DataDir + "/log2"
	TwoDirectories  = "log.dirs=" + FirstDirectory + "," + SecondDirectory
)

// FoldersNamed returns a broker's directories of partition 0, with any suffix.
func (c *Cluster) FoldersNamed(broker int, topic string) (folders []string) {
	for _, dir := range []string{FirstDirectory, SecondDirectory} {
		names, _ := c.Members[broker].Disks.Files.List(dir)
		for _, name := range names {
			if strings.HasPrefix(name, topic+"-0") {
				folders = append(folders, dir+"/"+name)
			}
		}
	}
	return folders
}

// holders returns the running nodes that have a directory of a partition, even one that awaits deletion.
func (c *Cluster) holders(topic string, partition int32) (ids []int32) {
	folder := fmt.Sprint(topic, "-", partition)
	for _, id := range c.Running() {
		names := Try(c.Members[id].Disks.Files.List(FirstDirectory)).OrFail(c.T)
		if slices.ContainsFunc(names, func(name string) bool {
			return name == folder || strings.HasPrefix(name, folder+".")
		}) {
			ids = append(ids, int32(id))
		}
	}
	return ids
}

// LogOf returns the concatenated segment files of a replica.
func (c *Cluster) LogOf(id int, topic string, partition int32) []byte {
	c.Helper()
	return c.LogIn(id, c.FolderOf(id, topic, partition))
}

// FolderOf returns the directory of a replica.
func (c *Cluster) FolderOf(id int, topic string, partition int32) string {
	name := fmt.Sprint("/", topic, "-", partition)
	if _, err := c.Members[id].Disks.Files.Stat(SecondDirectory + name); err == nil {
		return SecondDirectory + name
	}
	return FirstDirectory + name
}

// LogIn is LogOf for a directory.
func (c *Cluster) LogIn(id int, folder string) []byte {
	c.Helper()
	files := c.Members[id].Disks.Files
	entries := Try(files.List(folder)).OrFail(c.T)
	var log []byte
	for _, name := range entries { // in the order of their offsets
		if strings.HasSuffix(name, ".log") {
			log = append(log, Try(vfs.ReadFile(files, path.Join(folder, name))).OrFail(c.T)...)
		}
	}
	return log
}
