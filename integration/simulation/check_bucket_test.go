//go:build integration

package simulation

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	product "github.com/firnlog/firn/node"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
	"github.com/firnlog/firn/tiering/upload"
	"github.com/firnlog/firn/tiering/verify"
)

// retryTimeout covers the longest wait of uploads and garbage collection after a failure.
const retryTimeout = 6 * time.Minute

// bucketInOrder checks that uploads catch up, and that the product's own verification finds nothing. replicasAgree
// compares the contents of the objects.
func bucketInOrder(a *actor) {
	a.on(checking, func(a *actor) {
		a.within(retryTimeout, "all sealed segments are in the bucket", a.uploadsDone)
		for _, finding := range a.verifyBucket(a.bucket, verify.Tails).Findings {
			if finding.Kind != verify.Unknown || !a.excuse("unknown-leftover", a.isLeftover(finding.Key)) {
				a.failf("the verification of the bucket has found %+v", finding)
			}
		}
	})
}

// verifyBucket runs a verifier beside the cluster, since the HTTP API may require a login.
func (a *actor) verifyBucket(bucket objectstore.Bucket, depth verify.Depth) verify.Progress {
	inspector := product.Inspect(a.nodeOf(a.sample().image.Controller).serving())
	verifier := verify.New(verify.Options{
		Logger: slog.New(slog.DiscardHandler), ClusterID: inspector.Image().ClusterID, Bucket: bucket,
		Metadata: currentMetadata{inspector}, Manifests: a.manifests(inspector), Store: noStore{},
	})
	a.must("start a verification", verifier.Start(verify.Request{Depth: depth}))
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	a.behind.Go(func() { verifier.Run(ctx) })
	a.within(time.Minute, "the verification ends", func() error {
		if progress := verifier.Progress(); progress.Running {
			return fmt.Errorf("%+v", progress)
		}
		return nil
	})
	return verifier.Progress()
}

// currentMetadata is that of the controller, which has nothing to wait for.
type currentMetadata struct{ product.Inspector }

func (currentMetadata) WaitReady(context.Context) error { return nil }

type noStore struct{}

func (noStore) Get([]byte) ([]byte, error) { return nil, nil }
func (noStore) Set(_, _ []byte) error      { return nil }

func (a *actor) uploadsDone() error {
	for _, p := range a.awaitWhole().partitions {
		leader, _ := p.leader()
		config, remoteEnd := leader.Config, leader.LogStart
		if p.Tier != nil {
			remoteEnd = max(remoteEnd, p.Tier.End)
		}
		if hold := upload.HoldOf(config); !config.RemoteStorageEnable || config.RemoteCopyDisable ||
			hold.LagMs > 0 && hold.LagBytes > 0 {
			continue
		}
		for _, s := range leader.Segments() {
			if s.Sealed && s.EndOffset > remoteEnd && s.EndOffset <= leader.LastStable {
				return fmt.Errorf("%v has a sealed segment up to %d on %v", p.placed, s.EndOffset, leader)
			}
		}
	}
	return nil
}

// noLeakedObjects checks that every object that no manifest lists is deleted, with its entry in the metadata.
func noLeakedObjects(a *actor) {
	a.on(probing, func(a *actor) {
		config, err := a.nodes()[0].config()
		a.must("load the configuration", err)
		tier := config.Tier
		takes := tier.Grace + 2*tier.Reservation + tier.UploadDeadline + 3*tier.CheckpointInterval
		objects, garbage := a.unlisted()
		objects = slices.DeleteFunc(objects, a.mayLeak)
		a.within(a.afterCleanup(takes+retryTimeout), "garbage collection ends", func() error {
			time.Sleep(time.Second)
			objectsNow, garbageNow := a.unlisted()
			objects = slices.DeleteFunc(objects, func(key string) bool { return !slices.Contains(objectsNow, key) })
			garbage = slices.DeleteFunc(garbage, func(g command.Garbage) bool { return !slices.Contains(garbageNow, g) })
			if len(objects)+len(garbage) > 0 {
				return fmt.Errorf("the bucket still has %v, and the metadata %+v", objects, garbage)
			}
			return nil
		})
		a.reach(leaksSearched, 1)
	})
}

// unlisted returns the objects of partitions that no manifest lists, and the garbage that the metadata knows of.
func (a *actor) unlisted() (objects []string, garbage []command.Garbage) {
	s, listed := a.awaitWhole(), map[string]bool{}
	if len(s.partitions) == 0 {
		return nil, nil
	}
	process := s.partitions[0].replicas[0].process
	for _, p := range s.partitions {
		keys, err := a.remoteKeys(process, p.id)
		a.must(fmt.Sprint("read the manifest of ", p.placed), err)
		for _, key := range keys {
			listed[key] = true
		}
	}
	deleted, err := product.Inspect(process).DeletedTopics()
	a.must("list the deleted topics", err)
	a.must("list the bucket", a.bucket.List(context.Background(), "", "", func(object objectstore.ObjectInfo) error {
		key, err := segment.ParseKey(object.Key)
		kept := func(t command.DeletedTopic) bool { return t.Kept && t.ID == key.Partition.ID }
		if err == nil && !listed[object.Key] && !slices.ContainsFunc(deleted, kept) {
			objects = append(objects, object.Key)
		}
		return nil
	}))
	garbage, err = product.Inspect(process).Garbage()
	a.must("list the garbage", err)
	return objects, garbage
}

// noteLeftovers is for a restore or a quorum recovery. Call it afterwards, before any node starts. The objects that the
// bucket has by then may be unknown to the new metadata. untraced reports whether that metadata may not know of a
// topic's objects at all, so that they stay even if the topic is deleted.
func (a *actor) noteLeftovers(untraced func(kafka.TopicID) bool) {
	for name := range a.bucket.AllVersions() {
		key, err := segment.ParseKey(strings.TrimSuffix(name, ".abandoned"))
		a.faults.leftovers.Store(name, err != nil || untraced(key.Partition.ID) || a.isUntraced(name))
	}
}

// untracedBy returns the topics whose objects a cluster that continues from a checkpoint does not know of: those whose
// first upload came later, according to the metadata since.
func untracedBy(saved *checkpoint.Checkpoint, since []*image.Image) func(kafka.TopicID) bool {
	return func(id kafka.TopicID) bool {
		if topic, found := saved.WithDeleted().Image().TopicByID(id); found {
			return !slices.ContainsFunc(topic.Partitions, func(p *image.Partition) bool { return p.Tier != nil })
		}
		return slices.ContainsFunc(since, func(img *image.Image) bool {
			_, found := img.TopicInfoByID(id)
			return found
		})
	}
}

// isLeftover reports whether an object is older than a restore or a quorum recovery.
func (s *simulation) isLeftover(key string) bool {
	_, found := s.faults.leftovers.Load(key)
	return found
}

// isUntraced reports whether an object is a leftover of a topic that a restore or a quorum recovery has lost track of.
func (s *simulation) isUntraced(key string) bool {
	untraced, _ := s.faults.leftovers.Load(key)
	return untraced == true
}

// mayLeak reports whether nothing has to delete an unlisted object. A leftover goes only with its topic.
func (a *actor) mayLeak(name string) bool {
	key, _ := segment.ParseKey(name)
	_, live := a.newestImage().TopicInfoByID(key.Partition.ID)
	return a.excuse("leftover-object", live && a.isLeftover(name)) || a.excuse("untraced-object", a.isUntraced(name))
}
