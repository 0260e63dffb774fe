package verify

import (
	"context"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

// compareMetadata checks that the nodes have the same metadata, and records the result in the progress. It does so once
// per verification, and only if the verification covers all topics. It does not access the bucket.
func (v *Verifier) compareMetadata(ctx context.Context) error {
	if at := v.Progress(); v.options.Compare == nil || at.Compared || len(at.Topics) > 0 {
		return nil
	}
	result, err := v.options.Compare(ctx)
	if err != nil {
		return err
	}
	if result != nil && len(result.Differing) > 0 {
		v.options.Logger.Error("nodes have different metadata", "differing", result.Differing,
			"compared", result.Compared, "kinds", result.Kinds, "index", result.Index)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if err := ctx.Err(); err != nil { // another verification may have replaced this one
		return err
	}
	if last := v.progress.Metadata; last != nil {
		v.progress.Earlier = notSuperseded(result, append([]command.Comparison{*last}, v.progress.Earlier...))
	}
	v.progress.Metadata, v.progress.Compared = result, true
	v.save()
	return nil
}

// notSuperseded returns the earlier metadata comparisons that are still relevant: for each node that newest does not
// cover, the latest comparison that included it.
func notSuperseded(newest *command.Comparison, earlier []command.Comparison) (kept []command.Comparison) {
	if newest == nil {
		return nil
	}
	open := slices.Clone(newest.Missing)
	if len(newest.Compared) == 1 { // a lone node was not compared with any other
		open = append(open, newest.Compared...)
	}
	for _, made := range earlier {
		before := len(open)
		if len(made.Compared) > 1 {
			open = slices.DeleteFunc(open, func(id kafka.BrokerID) bool { return slices.Contains(made.Compared, id) })
		}
		if len(open) < before {
			kept = append(kept, made)
		}
	}
	return kept
}
