//go:build integration

package simulation

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
)

// schemasAgree checks that the registry accepts writes again, and that every broker has what was acknowledged.
func schemasAgree(a *actor) {
	a.on(settling, func(a *actor) {
		a.within(retryTimeout, "the schema registry accepts a write", func() error {
			_, err := a.register("last", "last")
			return err
		})
	})
	a.on(checking, func(a *actor) {
		first := a.withoutLostPurges(a.allSchemas(a.schemas.hosts[0]))
		for _, host := range a.schemas.hosts {
			if all := a.withoutLostPurges(a.allSchemas(host)); !slices.EqualFunc(all, first, sameVersion) {
				a.failf("%s has the schemas %v, and %s has %v", a.schemas.hosts[0], first, host, all)
			}
		}
		a.expectAcknowledged(first)
	})
}

func sameVersion(one, other sr.SubjectSchema) bool { return reflect.DeepEqual(one, other) }

// withoutLostPurges omits the subjects whose deletion may be lost. They may be back on the replicas that had not
// compacted them away.
func (a *actor) withoutLostPurges(all []sr.SubjectSchema) []sr.SubjectSchema {
	a.model.mu.Lock()
	defer a.model.mu.Unlock()
	return slices.DeleteFunc(all, func(v sr.SubjectSchema) bool {
		return slices.ContainsFunc(a.schemas.purges, func(purge schemaChange) bool {
			return purge.subject == v.Subject && a.excuse("lost-schema", a.model.lostChange(purge))
		})
	})
}

// allSchemas lists all versions, and checks their ids.
func (a *actor) allSchemas(host string) (all []sr.SubjectSchema) {
	a.within(retryTimeout, host+" lists its schemas", func() (err error) {
		all, err = a.registryAt(host).AllSchemas(sr.WithParams(a.ended, sr.ShowDeleted))
		return err
	})
	for _, v := range all {
		a.noteSchema(v.ID, v.Schema.Schema)
	}
	return all
}

func (a *actor) expectAcknowledged(all []sr.SubjectSchema) {
	versions, ids := map[keptSchema]int{}, map[string]int{}
	for _, v := range all {
		if other, known := ids[v.Schema.Schema]; known && other != v.ID {
			a.failf("%s has the ids %d and %d", v.Schema.Schema, other, v.ID)
		}
		purged := func(p schemaChange) bool { return p.id == v.ID && !p.acknowledged.IsZero() }
		if slices.ContainsFunc(a.schemas.purges, purged) {
			a.failf("%+v was permanently deleted, and is back", v)
		}
		ids[v.Schema.Schema] = v.ID
		versions[keptSchema{v.Subject, v.ID}]++
	}
	for _, kept := range a.schemas.kept {
		if count := versions[kept.keptSchema]; count != 1 {
			a.suspectUnless("lost-schema", func() bool { return count == 0 && a.model.lostChange(kept) },
				"%s has %d versions with the acknowledged id %d", kept.subject, count, kept.id)
		}
	}
}

// schemasRestored restores the bucket as it was at some instant of the storm. The restored registry may lack schemas,
// but must assign none of their ids.
func schemasRestored(a *actor) {
	var b *backup
	var assigned []int
	a.work(func(a *actor) {
		time.Sleep(upTo(a.random, 20*a.session))
		for ; b == nil && !a.over(); time.Sleep(a.session) {
			a.schemas.mu.Lock()
			assigned = slices.Collect(maps.Keys(a.schemas.texts))
			a.schemas.mu.Unlock()
			if len(assigned) > 0 {
				b = a.takeBackup()
			}
		}
	})
	a.on(probing, func(a *actor) {
		if b == nil {
			return
		}
		restored, _ := a.startRestored(b, false, "firn.registry.listener=restored:8081")
		a.allSchemas("restored")
		id, err := a.registryAt("restored").RegisterSchema(a.ended, "restored", schemaWith("restored"), -1, -1)
		a.must("register a schema after the restore", err)
		if highest := slices.Max(assigned); id <= highest {
			a.failf("the restored registry assigns id %d, although the lost one had reached %d", id, highest)
		}
		a.must("stop the restored node", restored.Stop(context.Background()))
	})
}
