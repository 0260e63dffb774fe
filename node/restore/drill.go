package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/tagged"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/owner"
)

// RestorePaused lists what the restored cluster does not continue until the operator resumes it.
type RestorePaused struct {
	// Exports is true if the cluster writes to no managed table, not even for an erasure. That is so after a drill, or if
	// the old cluster had set firn.export.paused. Tables then lists the tables that topics name.
	Exports bool     `json:"exports"`
	Tables  []string `json:"tables"`
	// Links lists the cluster links that are not promoted. Every restore pauses them.
	Links []string `json:"links"`
}

// decideDrill sets r.drill. A forced restore is a drill by default, unless the old cluster was asked and did not
// respond: a needless pause is easy to end, but a running cluster cannot get its tables back.
func (r *restoration) decideDrill(ctx context.Context) error {
	if r.options.Drill != nil || !r.options.Force {
		r.drill = r.options.Drill != nil && *r.options.Drill
		return nil
	}
	roots, err := r.losingRoots(ctx)
	if err != nil {
		return err
	}
	// An interrupted restore has already claimed the objects, but the old cluster may be running all the same.
	if len(roots) == 0 {
		roots = []*checkpoint.Root{&r.plan.Checkpoint}
	}
	if r.drill = len(r.plan.Checkpoint.Addresses) == 0; r.drill {
		return nil
	}
	err = askClusters(ctx, &r.files, "", roots...)
	if r.drill = errors.Is(err, errStillRunning); r.drill {
		return nil
	}
	return err
}

// checkCopy rejects a drill unless the brokers of root that respond use another store. It writes a probe into the
// store, and asks them whether they see it.
func (r *restoration) checkCopy(ctx context.Context, root *checkpoint.Root) error {
	var mu sync.Mutex
	var best responder // the response that proves most
	keep := func(found responder) error {
		mu.Lock()
		defer mu.Unlock()
		if found.sighting >= best.sighting {
			best = found
		}
		return nil
	}
	err := owner.WithProbe(ctx, r.bucket, root.ClusterID, func(probe kafka.UUID) error {
		asking, cancel := context.WithTimeout(ctx, askTimeout+owner.ProbeTimeout)
		defer cancel()
		return askBrokers(asking, &r.files, probe, []*checkpoint.Root{root}, keep)
	})
	if err := cmp.Or(err, ctx.Err()); err != nil {
		return err
	}
	return judgeCopy(best, r.options.Force)
}

// judgeCopy returns an error unless a drill may take over the store, given what the old cluster has responded.
func judgeCopy(found responder, force bool) error {
	switch {
	case found.running == nil || found.sighting == tagged.ProbeAbsent:
		return nil
	case found.sighting == tagged.ProbePresent:
		return fmt.Errorf("%w, and uses this store, so a drill would stop its uploads: set firn.object.store to a copy; "+
			"to replace that cluster instead, use --force --drill=false", found.running)
	case found.sighting == tagged.ProbeFailed:
		return fmt.Errorf("%w, but cannot reach its store to tell whether this is a copy: retry later", found.running)
	case force:
		return nil
	}
	return fmt.Errorf("%w, but its release cannot tell whether this store is a copy: upgrade it, or make sure that "+
		"firn.object.store is not its store and add --force", found.running)
}

// pauseExports pauses the managed tables of a drill. They are all that a cluster writes outside its object store: links
// and attachments only read their sources. It must run before any topic is restored.
func (r *restoration) pauseExports(ctx context.Context, b *base.Base) error {
	if !r.drill {
		return nil
	}
	for topic := range b.Meta.Image().TopicInfos() {
		r.ownTables = append(r.ownTables, settings.ExportOf(topic.Configs).Table)
	}
	_, err := b.Meta.Propose(ctx, command.AlterConfigs{
		Resource: command.ResourceBroker, Ops: []command.ConfigOp{{Name: settings.ExportPaused, Value: new("true")}},
	})
	return err
}

// reportPaused returns nil if nothing is paused.
func (r *restoration) reportPaused() *RestorePaused {
	paused := &RestorePaused{Tables: []string{}, Links: []string{}}
	for _, link := range r.plan.Links {
		if !link.Promoted {
			paused.Links = append(paused.Links, link.Name)
		}
	}
	paused.Exports = r.drill || !r.addsTopics() && settings.ExportsPaused(r.plan.Checkpoint.BrokerConfigs)
	if !paused.Exports {
		if len(paused.Links) == 0 {
			return nil
		}
		return paused
	}
	tables := append([]string{}, r.ownTables...)
	for i := range r.plan.Topics {
		tables = append(tables, settings.ExportOf(r.plan.Topics[i].Configs).Table)
	}
	for _, a := range r.plan.Attachments {
		for i := range a.Attached {
			tables = append(tables, settings.ExportOf(a.Attached[i].Configs).Table)
		}
	}
	slices.Sort(tables)
	paused.Tables = slices.DeleteFunc(slices.Compact(tables), func(table string) bool { return table == "" })
	return paused
}
