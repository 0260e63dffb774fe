//go:build integration

package simulation

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn"
	continuous "github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

const conversionInterrupted = "a restore failed while it converted the backup"

// exactAfter is the time without faults after which every restore must be exact.
const exactAfter = time.Minute

// restorePoints is restoreAtAnyTime for several instants: early ones, at which there may have been no fault yet, and
// later ones until the faults have ended.
func restorePoints(a *actor) {
	var taken []*backup
	a.work(func(a *actor) {
		for limit := 6 * a.session; len(taken) < 3 && !a.over(); limit += 6 * a.session {
			time.Sleep(between(a.random, a.backupInterval, a.backupInterval+limit))
			if b := a.takeBackup(); b != nil && b.point != nil {
				taken = append(taken, b)
			}
		}
	})
	a.on(probing, func(a *actor) {
		for _, b := range taken {
			a.restoreAndCompare(b, a.random.IntN(2) == 0)
		}
	})
}

// calmRestores delays the other faults, and checks about twice a second that a restore would be exact. After a fault,
// a restore may name exceptions, which would hide an upload or a removal that has not waited for a restore point.
// Up to three restore points that fell into a commit are restored in full later.
func calmRestores(e *episode) {
	// A slow line between two brokers delays some markers of each commit, but not the controller's steps.
	controller := e.newestImage().Controller
	far := slices.DeleteFunc(slices.Clone(e.brokers()), func(n *node) bool { return n.brokerID() == controller })
	e.network.Delay(far[0].host(), far[1].host(), 5*time.Millisecond)
	defer e.network.Delay(far[0].host(), far[1].host(), lan)
	kept := map[time.Time]bool{}
	for end := time.Now().Add(15 * time.Second); e.hasBackup() && time.Now().Before(end); {
		time.Sleep(upTo(e.random, time.Second))
		b := &backup{bucket: e.bucket.Clone(), cluster: e.newestImage().ClusterID}
		if b.point = e.restorePointIn(b.bucket, b.cluster); b.point == nil {
			continue
		}
		config, dependencies := e.restoreTarget(b)
		report, err := firn.Restore(e.ended, config, dependencies,
			firn.RestoreOptions{Cluster: b.cluster, DryRun: true})
		e.must("plan a restore", err)
		b.point.takeVerdict(e.actor, report)
		if b.point.inCommit && !kept[b.point.before] && len(kept) < 3 {
			kept[b.point.before] = true
			e.on(probing, func(a *actor) { a.restoreAndCompare(b, false) })
		}
	}
}

// interruptConversion runs a restore whose uploads of segments fail from some point on.
func (a *actor) interruptConversion(config firn.Config, dependencies firn.Dependencies, options firn.RestoreOptions) {
	segments := objectstoretest.And(objectstoretest.On(objectstore.OpPut), objectstoretest.KeyContains("/seg/"))
	dependencies.Bucket = objectstoretest.NewFaulty(dependencies.Bucket, nil, objectstoretest.Rule{
		When: objectstoretest.Times(1+a.random.IntN(4), 1<<30, segments),
		Then: oneOf(a.random, objectstoretest.Refuse(), objectstoretest.LoseAnswer()),
	}, objectstoretest.Rule{ // a restore with fewer segments must fail too
		When: objectstoretest.And(objectstoretest.On(objectstore.OpPut), objectstoretest.KeyContains("/backup/restored")),
		Then: oneOf(a.random, objectstoretest.Refuse(), objectstoretest.LoseAnswer()),
	})
	if _, err := firn.Restore(a.ended, config, dependencies, options); err == nil {
		a.failf("a restore has succeeded although the bucket has rejected its writes")
	}
	a.reach(conversionInterrupted, 1)
}

// pointsCatchUp checks that the backup of the quiet cluster soon has everything.
func pointsCatchUp(a *actor) {
	a.on(checking, func(a *actor) { a.within(exactAfter, "a restore point has everything", a.pointIsCurrent) })
}

func (s *simulation) hasBackup() bool { return s.backupInterval > 0 }

// pointIsCurrent returns an error unless the newest restore point is complete, and ends at the high watermarks.
func (a *actor) pointIsCurrent() error {
	if !a.hasBackup() {
		return nil
	}
	s, point := a.sample(), a.newestPoint(a.backupFolder())
	if s == nil || point == nil {
		return errors.New("there is none")
	}
	for _, p := range s.partitions {
		leader, led := p.leader()
		switch e := point.Entry(p.id); {
		case e != nil && e.Problem != "":
			return fmt.Errorf("%v is marked: %s", p.placed, e.Problem)
		case p.topic != offsetsTopic && !isCovered(s.image, p.id):
		case e == nil || !led || e.End != leader.HighWatermark:
			return fmt.Errorf("it has %+v of %v, with the logs %v", e, p.placed, p.replicas)
		}
	}
	return nil
}

// boundedBackup checks that the quiet cluster keeps only its newest restore point, and only those backup objects that
// have something which segments lack. No old version may stay, and nothing of a predecessor.
func boundedBackup(a *actor) {
	a.on(probing, func(a *actor) {
		if !a.hasBackup() {
			return
		}
		a.within(a.afterCleanup(3*time.Minute), "the backup has only what a restore needs", func() error {
			time.Sleep(time.Second)
			folder := a.backupFolder()
			point := a.newestPoint(folder)
			for _, p := range placedIn(a.newestImage()) {
				e := point.Entry(p.id)
				if e != nil && p.Tier != nil && len(e.Spans) > 0 && e.Spans[0].End <= max(p.Tier.Start, p.Tier.End) {
					return fmt.Errorf("the newest point still has %+v of %v", e.Spans[0], p)
				}
			}
			needed := append(folder.Keys(point), folder.PointKey(point.ID))
			for key := range a.bucket.AllVersions() {
				_, name, found := strings.Cut(key, "/backup/")
				aside, isAside := continuous.ParseAside(key)
				if found && name != "restored" && !slices.Contains(needed, key) &&
					!a.excuse("set-aside-backup", isAside && a.mayHaveLost(aside.Partition)) {
					return fmt.Errorf("the bucket still has %s", key)
				}
			}
			return nil
		})
	})
}
