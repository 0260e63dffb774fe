//go:build integration

package simulation

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	product "github.com/firnlog/firn/node"
	"github.com/firnlog/firn/tiering/verify"
)

const (
	objectRepaired = "a damaged object was replaced or removed during the storm"
	objectPutBack  = "an operator restored a damaged object that had no other copy"
)

// rottenObjects damages remote segments, and verifies the bucket. Each must be replaced if an in-sync replica has its
// records. An operator restores the others from a backup.
func rottenObjects(e *episode) {
	if !e.soon(func() bool { return len(e.remoteSegments(e.sharedPartitions()...)) > 0 }) || !e.maintain() {
		return
	}
	damaged := map[string]*partition{}
	for _, p := range e.sharedPartitions() {
		if entries := e.remoteSegments(p); len(entries) > 0 {
			key := oneOf(e.random, slices.Sorted(maps.Keys(entries))...)
			e.damageObject(key, drawObjectDefect(e.random, entries[key]))
			damaged[key] = p
			if e.faults.objects.of(key).kind == removed {
				e.behind.Go(func() { e.putBackOnceUnlisted(p, key) })
			}
		}
	}
	e.pause() // readers, merges, compaction, erasures and retention may find them first
	e.persist("the damaged objects are replaced", func() (err error) {
		if err := e.verifyOnController(); err != nil {
			return err
		}
		for _, key := range slices.Sorted(maps.Keys(damaged)) {
			if left := e.replacedOrPutBack(damaged[key], key); left == nil {
				delete(damaged, key)
			} else {
				err = left
			}
		}
		return err
	})
	e.persist("the bucket is verified again", e.verifyOnController)
}

// putBackOnceUnlisted ends the removal of an object as soon as it has left its manifest. Garbage collection waits for
// two more checkpoints, and then lists the bucket. Nothing would delete an object that returned after that.
func (a *actor) putBackOnceUnlisted(p *partition, key string) {
	var compared *image.TierState
	for ; a.faults.objects.of(key).kind == removed; time.Sleep(50 * time.Millisecond) {
		a.model.mu.Lock()
		tier := p.spec.Tier
		a.model.mu.Unlock()
		if tier == compared {
			continue
		}
		if entries := a.remoteSegments(p); entries != nil {
			if _, listed := entries[key]; !listed {
				a.faults.objects.restore(key)
			}
			compared = tier
		}
	}
}

func (e *episode) replacedOrPutBack(p *partition, key string) error {
	now, entries := e.sampleOf(p), e.remoteSegments(p)
	switch entry, listed := entries[key]; {
	case entries == nil:
		return errors.New("no node has the newest manifest")
	case !listed:
		e.reach(objectRepaired, 1)
	case slices.ContainsFunc(now.replicas, func(r seenReplica) bool {
		return slices.Contains(now.ISR, r.broker()) && r.LocalStart <= entry.BaseOffset
	}) && !e.excuse("repair-needs-compaction", e.stoppedCompactionAfter(p.id, entry.BaseOffset)):
		return fmt.Errorf("%v still has %s, and the logs %v", now.placed, key, now.replicas)
	default:
		e.tracef("%s is put back", key)
		e.reach(objectPutBack, 1)
	}
	e.faults.objects.restore(key) // a restore may return to an older manifest
	return nil
}

// stoppedCompactionAfter reports whether the bucket is compacted beyond an offset of a partition, and a hold or the
// cleanup policy now keeps its replicas from following.
func (s *simulation) stoppedCompactionAfter(id kafka.TopicIDPartition, offset int64) bool {
	img := s.newestImage()
	topic, _ := img.TopicInfoByID(id.ID)
	p, found := img.PartitionByID(id)
	return found && p.Tier != nil && p.Tier.Cleaned.Offset > offset &&
		(topic.Configs["cleanup.policy"] == "delete" || topic.Configs["firn.hold"] == "true")
}

// verifyOnController does what `firn tier verify --depth data` does, since the HTTP API may require a login.
func (a *actor) verifyOnController() error {
	n, process, err := a.runningController()
	if err != nil {
		return err
	}
	verifier := product.Inspect(process).Verifier()
	if err := verifier.Start(verify.Request{Depth: verify.Data}); err != nil {
		return err
	}
	for n.serving() == process && verifier.Progress().Running {
		time.Sleep(a.session)
	}
	if progress := verifier.Progress(); progress.Running || progress.Err != "" {
		return fmt.Errorf("the verification on %v has not finished: %s", n, progress.Err)
	}
	return nil
}
