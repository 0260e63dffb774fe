package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Source is the node whose objects are copied.
type Source struct {
	cluster kafka.UUID
	lock    io.Closer // the lock on the metadata directory; nil if the node was running at Open
}

// Open returns the Source for the node that cfg describes. If the node is stopped, Open locks its metadata directory,
// so that it cannot start until Close.
func Open(fsys vfs.FS, cfg config.Config) (*Source, error) {
	meta, err := storage.ReadMetaProperties(fsys, cfg.MetadataDir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("no node found in %s: specify the node's --data-dir or --config", cfg.MetadataDir)
	}
	if err != nil {
		return nil, err
	}
	source := &Source{cluster: meta.ClusterID}
	source.lock, err = fsys.Lock(path.Join(cfg.MetadataDir, base.LockName))
	if errors.Is(err, vfs.ErrLocked) {
		source.lock, err = nil, nil
	}
	return source, err
}

// Close releases the node's lock.
func (s *Source) Close() error {
	if s.lock == nil {
		return nil
	}
	return s.lock.Close()
}

// Report describes the progress or result of a copy.
type Report struct {
	Cluster string `json:"cluster"` // the cluster id in hexadecimal, as in object keys
	// Copied counts the objects that this run has copied. Present counts the objects that the destination already had.
	Copied       int64 `json:"copied"`
	CopiedBytes  int64 `json:"copied_bytes"`
	Present      int64 `json:"present"`
	PresentBytes int64 `json:"present_bytes"`
	// Running is true if the node was running, and so may have uploaded objects that the copy missed.
	Running bool `json:"running"`
}

// Copy copies the node's objects that the destination lacks. progress is called for each object, never concurrently.
func (s *Source) Copy(ctx context.Context, from, to *objectstore.Store, progress func(Report)) (Report, error) {
	report := Report{Cluster: s.cluster.Hex(), Running: s.lock == nil}
	if from.String() == to.String() {
		return report, fmt.Errorf("%s is already this node's object store: to copy into it, set firn.object.store to the "+
			"former store for this command, or leave it unset for the default directory", to)
	}
	clusters, err := owned(ctx, from, s.cluster)
	if err == nil {
		err = checkTarget(ctx, to, clusters)
	}
	if err == nil {
		err = checkBehind(ctx, from, to, s.cluster)
	}
	if err != nil {
		return report, err
	}
	c := copier{from: from, to: to, progress: progress, report: report}
	if err = c.copy(ctx, clusters); vfs.Full(err) {
		err = fmt.Errorf("no space left in %s: free some, and run the same command again: %w", to, err)
	}
	return c.report, err
}

// owned returns the clusters whose prefixes a cluster owns: itself, and those that it was restored from.
func owned(ctx context.Context, bucket *objectstore.Store, cluster kafka.UUID) ([]kafka.UUID, error) {
	shared, err := exists(ctx, bucket, markerOf(cluster))
	if err != nil {
		return nil, err
	}
	if shared {
		return nil, fmt.Errorf("several nodes have data in %s, but this command copies the data of a single node: stop all "+
			"of them, and copy the whole prefix with the store's own tools", bucket)
	}
	there, err := clustersIn(ctx, bucket)
	if err != nil {
		return nil, err
	}
	var own []kafka.UUID
	for _, id := range there {
		owner, err := checkpoint.Owner(ctx, bucket, id)
		switch {
		case err != nil:
			return nil, err
		case id == cluster && owner != cluster:
			return nil, fmt.Errorf("cluster %s has taken over this node's remote data: copy it from that cluster", owner.Hex())
		case owner == cluster:
			own = append(own, id)
		}
	}
	return own, nil
}

// checkTarget rejects a destination whose existing objects conflict with the copy.
func checkTarget(ctx context.Context, bucket *objectstore.Store, clusters []kafka.UUID) error {
	there, err := clustersIn(ctx, bucket)
	if err != nil {
		return err
	}
	own := map[kafka.UUID]bool{}
	for _, id := range clusters {
		own[id] = true
	}
	for _, id := range there {
		if !own[id] {
			return fmt.Errorf("%s contains the data of another cluster, %s: give this cluster its own prefix, as in "+
				"s3://BUCKET/PREFIX", bucket, id.Hex())
		}
		shared, err := exists(ctx, bucket, markerOf(id))
		if err != nil {
			return err
		}
		if shared {
			return fmt.Errorf("several nodes already use %s, and their data there is newer", bucket)
		}
	}
	return nil
}

// checkBehind returns an error if the destination has a newer checkpoint than the source, meaning that the node has
// already switched to it. Copying would then bring back deleted and erased records.
func checkBehind(ctx context.Context, from, to *objectstore.Store, cluster kafka.UUID) error {
	source, err := checkpoint.NewestKey(ctx, from, cluster)
	if err != nil {
		return err
	}
	destination, err := checkpoint.NewestKey(ctx, to, cluster)
	if err == nil && destination > source {
		err = fmt.Errorf("%s has a newer checkpoint of this cluster than %s, so the node has moved already: start it "+
			"with firn.object.store set to the destination; if `firn tier verify` finds objects missing there, copy only "+
			"those, with the store's own tools", to, from)
	}
	return err
}

// markerOf returns the key of the marker that nodes write when they share a bucket.
func markerOf(cluster kafka.UUID) string { return cluster.Hex() + "/marker" }

func exists(ctx context.Context, bucket objectstore.Bucket, key string) (bool, error) {
	_, err := bucket.Stat(ctx, key)
	if errors.Is(err, objectstore.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// clustersIn lists the clusters that have objects in a bucket. It reads one key per top-level prefix.
func clustersIn(ctx context.Context, bucket objectstore.Bucket) (ids []kafka.UUID, err error) {
	for after := ""; ; {
		folder := ""
		err := bucket.List(ctx, "", after, func(object objectstore.ObjectInfo) error {
			folder, _, _ = strings.Cut(object.Key, "/")
			return fs.SkipAll
		})
		if err != nil || folder == "" {
			return ids, err
		}
		if id, err := checkpoint.ParseClusterID(folder); err == nil {
			ids = append(ids, id)
		}
		after = folder + string('/'+1) // sorts after all keys under the prefix
	}
}
