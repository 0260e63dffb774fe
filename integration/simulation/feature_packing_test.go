//go:build integration

package simulation

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	packedByOperator = "firn tier pack rewrote an object"
	packedByChecker  = "packing left a partition's batches unchanged"
	packedInColumns  = "an object was stored in columns"
)

// packing turns packing off and on for topics, so that plain and packed objects mix. Most topics use columns.
func packing(a *actor) {
	a.vary(func(random *rand.Rand) []string { return []string{setting(settings.RemotePack, random.IntN(2) == 0)} })
}

// packObjects starts and stops `firn tier pack` beside merges, compaction, retention and faults.
func packObjects(a *actor) {
	a.work(func(a *actor) {
		admin := a.admin(kgo.RequestRetries(0))
		defer admin.Close()
		for ; a.operating(); time.Sleep(upTo(a.random, 3*time.Second)) {
			tiered := slices.DeleteFunc(a.placements(), func(p placement) bool { return p.Tier == nil || p.Tier.Segments == 0 })
			if len(tiered) == 0 {
				continue
			}
			topic := oneOf(a.random, tiered...).name.Topic
			_ = a.alterTopic(admin, topic, []string{setting(settings.RemotePack, true)}) // else the next request fails
			packBriefly(a, topic)
			packs := a.random.IntN(4) == 0
			_ = a.alterTopic(admin, topic, []string{setting(settings.RemotePack, packs)}) // either will do
		}
	})
}

func packBriefly(a *actor, topic string) {
	path, through := view.PathPack+"/"+topic, oneOf(a.random, a.brokers()...)
	var run view.Packing
	err := a.call(through, http.MethodPost, fmt.Sprint(path, "?rate=", oneOf(a.random, 0, 0, 5000)), "", &run)
	a.tracef("POST %s: %v", path, err)
	if err != nil {
		return
	}
	time.Sleep(upTo(a.random, 3*time.Second))
	if a.call(through, oneOf(a.random, http.MethodGet, http.MethodDelete), path, "", &run) == nil && run.Packed > 0 {
		a.reach(packedByOperator, 1)
	}
}

// packedObjects packs each tiered topic at the end. That must leave no object that compresses well, and must change
// neither batches nor aborted transactions.
func packedObjects(a *actor) {
	a.on(probing, func(a *actor) {
		s := a.awaitWhole()
		before, served := map[int]logCopy{}, map[int]logCopy{}
		for i, p := range s.partitions {
			leader, _ := p.leader()
			if p.Tier != nil && leader.Config.RemoteStorageEnable && !leader.Config.RemoteCopyDisable {
				remote, err := a.readRemote(leader.process, p.id, 0)
				a.must(fmt.Sprint("read the objects of ", p.placed), err)
				local, err := readLocal(leader)
				a.must(fmt.Sprint("read the log of ", p.placed), err)
				before[i], served[i] = remote, local.behind(remote)
			}
		}
		for i, p := range s.partitions {
			if remote, tiered := before[i]; tiered {
				a.packAndCompare(p, remote, served[i])
			}
		}
	})
}

func (a *actor) packAndCompare(p sampled, before, served logCopy) {
	admin := a.admin()
	defer admin.Close()
	var after logCopy
	a.within(retryTimeout, fmt.Sprint(p.placed, " is packed"), func() (err error) {
		if after, err = a.readIfPacked(p, before.end); err == nil {
			return nil
		}
		alterErr := a.alterTopic(admin, p.name().Topic, []string{setting(settings.RemotePack, true)})
		packErr := a.call(oneOf(a.random, a.brokers()...), http.MethodPost, view.PathPack+"/"+p.name().Topic, "", nil)
		time.Sleep(time.Second)
		return errors.Join(err, alterErr, packErr)
	})
	if a.hasHoles(p.id.ID) {
		if err := errors.Join(a.onlyCompacted(p, before, after, served), sameOutcomes(before, after)); err != nil {
			a.failf("packing has dropped or changed a part of %v: %v", p.placed, err)
		}
		return
	}
	if err := sameBatches([]logCopy{before, after}, a.mayResumeAt(p.placed)); err != nil {
		a.failf("packing has changed %v: %v", p.placed, err)
	}
	for _, aborted := range before.aborted {
		same := func(other storage.AbortedTransaction) bool { return other.LastOffset == aborted.LastOffset }
		if min(aborted.LastOffset, before.end-1) >= after.start && !slices.ContainsFunc(after.aborted, same) {
			a.failf("packing has dropped the aborted transaction %+v of %v", aborted, p.placed)
		}
	}
	a.reach(packedByChecker, 1)
}

// onlyCompacted compares two states of the bucket. The later one may lack only what compaction or an erasure may
// remove. served is the whole log at the time of the earlier one.
func (a *actor) onlyCompacted(p sampled, before, after, served logCopy) error {
	earlier, beforeErr := before.records()
	later, afterErr := after.records()
	all, servedErr := served.records()
	if err := errors.Join(beforeErr, afterErr, servedErr, sameRecords([]logCopy{before, after})); err != nil {
		return err
	}
	kept, newest := map[int64]bool{}, map[string]int64{}
	for _, r := range later {
		kept[r.offset] = true
	}
	for _, r := range slices.Concat(earlier, all, later) {
		if r.keyed && !r.control {
			newest[r.key] = max(newest[r.key], r.offset)
		}
	}
	for _, r := range earlier {
		aborted := slices.ContainsFunc(before.aborted, func(t storage.AbortedTransaction) bool {
			return t.FirstOffset <= r.offset && r.offset < t.LastOffset
		})
		removable := r.control || r.tombstone || !r.keyed || aborted || newest[r.key] > r.offset
		if !kept[r.offset] && r.offset >= after.start && !removable && !a.mayBeErased(p.id, r) {
			return fmt.Errorf("%v lacks %v", after, r)
		}
	}
	return nil
}

// sameOutcomes checks that each aborted batch that is left in the bucket is still listed as aborted.
func sameOutcomes(before, after logCopy) error {
	for _, batch := range after.batches {
		lists := func(t storage.AbortedTransaction) bool {
			last := batch.LastOffset()
			return t.ProducerID == batch.ProducerID() && t.FirstOffset <= last && last < t.LastOffset
		}
		if !batch.IsControl() && batch.Count() > 0 && slices.ContainsFunc(before.abortedWithin, lists) &&
			!slices.ContainsFunc(after.abortedWithin, lists) {
			return fmt.Errorf("%v is no longer aborted", batch)
		}
	}
	return nil
}

// readIfPacked returns a partition's remote batches, or an error if an object below an offset compresses well.
func (a *actor) readIfPacked(p sampled, below int64) (logCopy, error) {
	for _, now := range a.awaitWhole().partitions {
		if now.id != p.id {
			continue
		}
		leader, _ := now.leader()
		tree, err := a.manifestOf(leader.process, p.id)
		if err != nil {
			return logCopy{}, err
		}
		codec := segment.NewCodec(nil)
		for entry, err := range tree.Segments(a.ended, tree.VisibleStart, below) {
			if err != nil {
				return logCopy{}, err
			}
			if entry.Flags&command.HasColumns != 0 {
				a.reach(packedInColumns, 1)
			}
			if entry.IsPacked() || entry.DataBytes == 0 {
				continue
			}
			chunk := make([]byte, min(entry.DataBytes, segment.DefaultChunkBytes))
			if _, err := a.bucket.Get(a.ended, tree.Key(entry).String(), 0, chunk); err != nil {
				return logCopy{}, err
			}
			if stored, err := codec.StoredSize(a.ended, chunk, false); err != nil || stored < len(chunk)*3/4 {
				return logCopy{}, errors.Join(err, fmt.Errorf("%s is not packed", tree.Key(entry)))
			}
		}
		return a.readRemote(leader.process, p.id, 0)
	}
	return logCopy{}, errors.New("the partition is gone")
}
