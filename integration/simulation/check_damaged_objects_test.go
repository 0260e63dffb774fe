//go:build integration

package simulation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/metastore/command"
	product "github.com/firnlog/firn/node"
	"github.com/firnlog/firn/tiering/verify"
)

const (
	damageVerified = "a verification found a corrupt or missing object"
	damageFetched  = "a consumer got an error for a corrupt or missing object"
)

// damagedObjects corrupts or removes about half of the remote segments for a while. Consumers must get the right
// records or an error, and a verification must report each object.
func damagedObjects(a *actor) {
	a.on(probing, func(a *actor) {
		a.awaitWhole()
		var drawn []string
		entries := a.remoteSegments(a.allPartitions()...)
		for _, key := range slices.Sorted(maps.Keys(entries)) {
			if a.random.IntN(2) == 0 {
				drawn = append(drawn, key)
				a.damageObject(key, drawObjectDefect(a.random, entries[key]))
			}
		}
		for _, p := range a.allPartitions() {
			a.readPastDamage(p)
		}
		a.expectFindings(drawn, a.verifyBucket(a.damagedBucket(), verify.Data))
		a.faults.objects.restore(drawn...)
		a.within(time.Minute, "the restored objects are verified", a.verifyOnController)
	})
}

// remoteSegments returns the remote segments of partitions by key, or nil if no serving node has the newest metadata.
func (a *actor) remoteSegments(partitions ...*partition) map[string]command.SegmentEntry {
	entries := map[string]command.SegmentEntry{}
	for _, p := range partitions {
		var by *firn.Node
		for _, n := range a.nodes() {
			if process := n.serving(); process != nil && !n.frozen() &&
				product.Inspect(process).Image().Index >= a.newestIndex() {
				by = process
			}
		}
		if by == nil {
			return nil
		}
		tree, err := a.manifestOf(by, p.id)
		if err != nil || tree == nil { // it is deleted, or not tiered
			continue
		}
		for entry, err := range tree.Segments(context.Background(), tree.Start, tree.End) {
			a.must(fmt.Sprint("read the manifest of ", p), err)
			entries[tree.Key(entry).String()] = entry
		}
	}
	return entries
}

// readPastDamage fetches from several offsets and replicas, and compares each response with the ledger.
func (a *actor) readPastDamage(p *partition) {
	spec, found := a.newestImage().PartitionByID(p.id)
	if !found || spec.Tier == nil || spec.Tier.VisibleStart() >= spec.Tier.End {
		return
	}
	client := a.rawClient()
	defer client.Close()
	for range 20 {
		from := spec.Tier.VisibleStart() + a.random.Int64N(spec.Tier.End-spec.Tier.VisibleStart())
		got, err := client.fetch(a, p, from, false, true)
		if err == nil {
			p.judge(a, got.contents)
		} else if errors.Is(err, kerr.KafkaStorageError) {
			a.reach(damageFetched, 1)
		}
	}
}

// expectFindings checks that a verification has counted each damaged object that is still part of a log.
func (a *actor) expectFindings(damage []string, progress verify.Progress) {
	remaining := a.remoteSegments(a.allPartitions()...)
	maps.DeleteFunc(remaining, func(key string, _ command.SegmentEntry) bool { return !slices.Contains(damage, key) })
	if found := progress.Found[verify.Missing] + progress.Found[verify.Damaged]; int(found) < len(remaining) ||
		int(found) > len(damage) {
		a.failf("%d objects are corrupt or missing, and the verification has found %v", len(remaining), progress.Found)
	}
	a.reach(damageVerified, len(remaining))
}
