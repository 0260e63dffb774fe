//go:build integration

package process

import (
	"context"
	"os"
	"testing"
)

// ServeClusterOnS3 is ServeCluster with the prefix "firn" of the server's bucket as the object store.
func ServeClusterOnS3(t testing.TB, count int, s3 *S3, set ...string) *Cluster {
	t.Helper()
	return serveClusterWith(t, count, s3.Environment(), append(set, "firn.object.store="+s3.URL(s3.bucket, s3Folder)))
}

// LoseDisks kills all nodes and deletes their directories.
func (c *Cluster) LoseDisks() {
	c.t.Helper()
	for _, node := range c.Nodes {
		node.Kill()
	}
	for _, dir := range c.dirs {
		// A node's export process can still create files for a moment.
		Eventually(c.t, dir+" is deleted", func(context.Context) bool { return os.RemoveAll(dir) == nil })
	}
}

// RestoreCommand is `firn restore` with the directory and the settings of the first node.
func (c *Cluster) RestoreCommand(args ...string) Command {
	c.t.Helper()
	line := []string{"restore", "--data-dir", c.dirs[0]}
	for _, setting := range c.settings[0] {
		line = append(line, "--set", setting)
	}
	return Command{Path: Firn(c.t), Args: append(line, args...), Env: c.env}
}

// StartRestored starts the first node, which a restore has prepared, and once it serves, the others.
func (c *Cluster) StartRestored() {
	c.t.Helper()
	c.Start(0)
	for i := 1; i < len(c.Nodes); i++ {
		c.begin(i)
	}
	for _, node := range c.Nodes {
		node.AwaitReady()
	}
}
