package export

import (
	"context"
	"errors"
	"fmt"

	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/maintain"
	"github.com/firnlog/firn/table/rewrite"
)

// ErrMaintenance says that a run has committed its rows, but has failed to maintain the table afterwards.
var ErrMaintenance = errors.New("the rows are committed, but the table's maintenance failed")

// Maintain merges a table's small files and manifests and expires its snapshots, unless that is left to others.
func (e *Export) Maintain(ctx context.Context, layout Layout) error {
	if e.Table == nil || e.Table.SelfMaintained || layout.Maintain == "false" {
		return nil
	}
	rewriter := rewrite.Rewriter{FS: e.FS, Scratch: e.Scratch, Compression: layout.Compression, Prefix: "merged-"}
	report, err := maintain.Run(ctx, e.Table.Catalog, maintain.Options{
		Rewrite: rewriter.Rewrite, Summary: carriedPosition, Needed: oldestNeeded,
	})
	if report != (maintain.Report{}) {
		if table, err := e.Table.Catalog.Load(ctx); err == nil { // the last version may refer to deleted files
			e.Table.loaded = table
		}
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrMaintenance, err)
	}
	return nil
}

// carriedPosition returns the summary of a snapshot that leaves the position as it is.
func carriedPosition(table *iceberg.Table) (map[string]string, error) {
	p, _, err := positionOf(table)
	if err != nil || p.plan == "" {
		return nil, err
	}
	return p.summary(nil), nil
}

// oldestNeeded returns the newest snapshot of the main branch that has the position of all partitions, or 0.
func oldestNeeded(table *iceberg.Table) int64 {
	for s := range table.Ancestors() {
		if s.Summary[keyPlan] != "" && s.Summary[keyPartial] == "" {
			return s.ID
		}
	}
	return 0
}
