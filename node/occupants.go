package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/node/lifecycle"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/restore"
)

const (
	// occupantInterval is how often the node checks whether another cluster whose records are in the bucket has been
	// restored or removed. A check costs a few requests per cluster, and is repeated only while such a cluster remains.
	occupantInterval = 5 * time.Minute
	// foundingRetryMax is the longest backoff of a node that waits for its object store before creating a cluster.
	foundingRetryMax = 10 * time.Second
	// foundingTimeout limits that wait for an embedded node, whose caller expects Start to return.
	foundingTimeout = 30 * time.Second
)

// mayFound returns a check that keeps a node from creating a cluster in a bucket with another cluster's records, or nil
// if that check is disabled. If the store is unavailable, the check waits for it: there is no second check after the
// first start, and the same outage may have destroyed the node's disk.
func mayFound(cfg config.Config, deps Dependencies) func(context.Context) error {
	if !cfg.Tier.RefuseOccupied || !mindsOccupants(&cfg) {
		return nil
	}
	// Use a throwaway registry: the node later registers the same metrics for its own bucket.
	deps.Registry = prometheus.NewRegistry()
	return func(ctx context.Context) (err error) {
		if isMissingDirectory(&cfg, deps) {
			return nil
		}
		if !waitsForStore(&cfg, deps) {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, foundingTimeout)
			defer cancel()
		}
		parts := lifecycle.New(deps.Logger)
		defer func() { err = errors.Join(err, parts.Stop(context.WithoutCancel(ctx))) }()
		bucket, err := OpenBucket(ctx, parts, cfg, deps)
		if err != nil {
			return err
		}
		ignored := func(cluster kafka.UUID) bool { return isListed(cfg.Tier.OtherClusters, cluster) }
		for backoff := (retry.Backoff{Min: time.Second, Max: foundingRetryMax}); ; {
			found, err := findOccupants(ctx, bucket, ignored)
			if err == nil {
				return occupiedError(found)
			}
			if errors.Is(err, objectstore.ErrUnavailable) {
				deps.Logger.Warn("waiting for the object store before creating a cluster, because it may have the records "+
					"of a cluster that has lost its disks", "err", err)
				if retry.Sleep(ctx, backoff.Next()) == nil {
					continue
				}
			}
			return fmt.Errorf("this node has no data, and cannot check whether firn.object.store has another cluster's "+
				"records (%s=false skips the check): %w", settings.RefuseOccupied, err)
		}
	}
}

// isMissingDirectory reports whether the object store is a directory that does not exist, and so has no records.
// Opening it would create it, and with it the data directory, before the node has checked its other directories.
func isMissingDirectory(cfg *config.Config, deps Dependencies) bool {
	store, err := storeurl.Parse(cfg.ObjectStore)
	if deps.Bucket != nil || err != nil || store.Scheme != storeurl.File {
		return false
	}
	_, err = deps.FS.Stat(store.Path)
	return errors.Is(err, fs.ErrNotExist)
}

// waitsForStore reports whether mayFound waits for the store without a limit. A node with peers does, as it waits for
// them, and so does one whose configuration asks for the check.
func waitsForStore(cfg *config.Config, deps Dependencies) bool {
	_, explicit := cfg.Settings.Lookup(settings.RefuseOccupied)
	return deps.WaitForStore || explicit || !cfg.Alone()
}

func occupiedError(occupants []kafka.UUID) error {
	if len(occupants) == 0 {
		return nil
	}
	ids := strings.Join(hexIDs(occupants), ",")
	return fmt.Errorf("this node has no data, but firn.object.store has data of cluster %s: if that cluster's disks "+
		"are lost, run `firn restore --cluster %s` with this node's settings; to create an empty cluster beside it, set "+
		"%s=%s, or use another prefix", ids, occupants[0].Hex(), settings.OtherClusters, ids)
}

// mindsOccupants reports whether another cluster's records in the bucket indicate a mistake. They do not without tiered
// storage, or on a read replica that attaches its own object store.
func mindsOccupants(cfg *config.Config) bool {
	own := storeLocation(cfg.ObjectStore)
	isOwn := func(text string) bool { return storeLocation(text) == own }
	return cfg.Tier.Enabled && !slices.ContainsFunc(cfg.Attach, isOwn)
}

// storeLocation normalizes an object store URL to its endpoint and location, so that URLs can be compared. It returns
// text unchanged if the URL is invalid or has no location.
func storeLocation(text string) string {
	parsed, err := storeurl.Parse(text)
	if err != nil || parsed.Location() == "" {
		return text
	}
	return parsed.Endpoint() + " " + path.Clean(parsed.Location())
}

func findOccupants(ctx context.Context, bucket objectstore.Bucket, ignored func(kafka.UUID) bool) (
	[]kafka.UUID, error,
) {
	clusters, err := checkpoint.Clusters(ctx, bucket)
	if err != nil {
		return nil, err
	}
	return restore.Occupants(ctx, bucket, slices.DeleteFunc(clusters, ignored))
}

func isListed(ids []string, cluster kafka.UUID) bool {
	return slices.ContainsFunc(ids, func(text string) bool {
		id, err := checkpoint.ParseClusterID(text)
		return err == nil && id == cluster
	})
}

func hexIDs(clusters []kafka.UUID) (ids []string) {
	for _, cluster := range clusters {
		ids = append(ids, cluster.Hex())
	}
	return ids
}

// occupantWatch warns if this node created its cluster in a bucket that holds the records of other clusters
// (occupants). It stops checking permanently once each occupant has been restored, removed, attached or acknowledged in
// the settings.
type occupantWatch struct {
	base   *base.Base
	bucket objectstore.Bucket

	mu    sync.Mutex // guards found
	found []kafka.UUID
}

// Run watches for other clusters' records in the bucket, if this node created the cluster. It returns when ctx ends.
func (w *occupantWatch) Run(ctx context.Context) error {
	founded, err := w.base.Founded()
	if err == nil && founded && (!mindsOccupants(&w.base.Config) || w.watch(ctx)) {
		err = w.base.ForgetFounding()
	}
	if err != nil {
		w.base.Logger.Warn("failed to update the check for other clusters in the object store", "err", err)
	}
	<-ctx.Done()
	return nil
}

// watch looks for other clusters' records in the bucket, logs them, and keeps w.found up to date. It returns true once
// no such cluster remains, and false if ctx ends first.
func (w *occupantWatch) watch(ctx context.Context) bool {
	found, err := findOccupants(ctx, w.bucket, w.ignores)
	// retry silently: the health report shows an object store outage.
	for backoff := (retry.Backoff{Min: time.Second, Max: time.Minute}); err != nil; {
		if retry.Sleep(ctx, backoff.Next()) != nil {
			return false
		}
		found, err = findOccupants(ctx, w.bucket, w.ignores)
	}
	if len(found) > 0 {
		w.base.Logger.Error("created a new cluster in an object store that has another cluster's records; if its disks "+
			"are lost, stop this cluster and run `firn restore`, otherwise add its id to "+settings.OtherClusters,
			"clusters", strings.Join(hexIDs(found), ","))
	}
	for w.set(found); len(found) > 0; w.set(found) {
		if retry.Sleep(ctx, occupantInterval) != nil {
			return false
		}
		if left, err := restore.Occupants(ctx, w.bucket, w.remaining()); err == nil {
			found = left
		}
	}
	return true
}

func (w *occupantWatch) ignores(cluster kafka.UUID) bool {
	img := w.base.Meta.Image()
	attached := func(a *image.Attachment) bool { return a.Cluster == cluster || a.Current == cluster }
	return cluster == img.ClusterID || isListed(w.base.Live().Tier.OtherClusters, cluster) ||
		slices.ContainsFunc(img.Attachments(), attached)
}

func (w *occupantWatch) set(found []kafka.UUID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.found = found
}

func (w *occupantWatch) remaining() []kafka.UUID {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.found), w.ignores)
}

// Unacknowledged returns the hex ids of the other clusters that have records in the bucket and are neither attached nor
// acknowledged in the settings. The health report warns about them.
func (w *occupantWatch) Unacknowledged() []string { return hexIDs(w.remaining()) }
