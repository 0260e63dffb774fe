//go:build integration

package simulation

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/firnlog/firn/table/export"
)

const tableErased = "rows were erased from a table"

type rowPlace struct {
	partition int32
	offset    int64
}

// erase removes some rows, the older snapshots and the orphans while the rival exports. The topic keeps the records, so
// a rollback during the erasure can export them again. An upsert table loses only its history.
func (l *lake) erase(ctx context.Context, a *actor, e *export.Export, request export.Request) {
	var mu sync.Mutex // guards selected during the erasure
	var selected []rowPlace
	rollbacks, remainder := l.rollbacks.Load(), a.random.Int64N(20)
	rows, err := e.Erase(ctx, request, export.Erasure{
		ID: fmt.Sprint(a.random.Uint64()), Ends: slices.Repeat([]int64{math.MaxInt64}, request.Partitions),
		Selects: func(partition int32, offset int64, _ []byte) bool {
			if l.layout.Upserts() || offset%20 != remainder {
				return false
			}
			mu.Lock()
			defer mu.Unlock()
			selected = append(selected, rowPlace{partition, offset})
			return true
		},
	})
	a.tracef("erased %d rows of the table: %v", rows, err)
	a.reach(tableErased, int(rows))
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, place := range selected {
		l.erased[place] = l.erased[place] || err == nil && l.rollbacks.Load() == rollbacks
	}
}
