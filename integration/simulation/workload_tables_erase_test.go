//go:build integration

package simulation

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/table/export"
)

const tableErased = "rows were erased from a table"

type rowPlace struct {
	partition int32
	offset    int64
}

// erase removes some rows, the older snapshots and the orphans while the rival exports. The topic keeps the records, so
// a rollback during the erasure can export them again. An upsert table loses only its history.
func (l *lake) erase(ctx context.Context, a *actor, e *export.Export, request export.Request,
	selects func(rowPlace) bool,
) error {
	var mu sync.Mutex // guards selected during the erasure
	var selected []rowPlace
	rollbacks := l.rollbacks.Load()
	rows, err := e.Erase(ctx, request, export.Erasure{
		ID: fmt.Sprint(a.random.Uint64()), Ends: slices.Repeat([]int64{math.MaxInt64}, request.Partitions),
		Selects: func(partition int32, offset int64, _ []byte) bool {
			if !selects(rowPlace{partition, offset}) {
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
	return err
}

// unfinished returns the rows of the erasures that have failed or met a rollback.
func (l *lake) unfinished() map[rowPlace]bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	rows := maps.Clone(l.erased)
	maps.DeleteFunc(rows, func(_ rowPlace, finished bool) bool { return finished })
	return rows
}

// repeatErasures erases the unfinished rows without faults or rivals, as an operator would. All must then be gone.
func (l *lake) repeatErasures(a *actor, client *kgo.Client) error {
	ctx, cancel := request()
	defer cancel()
	e, run, wanted := l.newProcess(a, client, false)
	defer run.Release()
	rows := l.unfinished()
	if err := l.erase(ctx, a, e, wanted, func(place rowPlace) bool { _, found := rows[place]; return found }); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for place := range rows {
		l.erased[place] = true
	}
	return nil
}
