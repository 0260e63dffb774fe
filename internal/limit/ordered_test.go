package limit

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestOrderedKeepsTheOrderAndItsWindow(t *testing.T) {
	size := func(item int) int64 { return int64(item) }
	items := []int{5, 4, 3, 20, 2, 1}
	for name, c := range map[string]struct {
		window Window[int]
		took   time.Duration
	}{
		"one at a time": {Window[int]{Items: 1}, 35 * time.Second},
		"three items":   {Window[int]{Items: 3}, 25 * time.Second},
		"all":           {Window[int]{Items: 6}, 20 * time.Second},
		"nine bytes":    {Window[int]{Items: 6, Bytes: 9, Size: size}, 30 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				var got []int
				for result, err := range Ordered(t.Context(), c.window, Each(items), func(_ context.Context, item int) (int, error) {
					time.Sleep(time.Duration(item) * time.Second)
					return item, nil
				}) {
					got = append(got, result)
					if err != nil {
						t.Error(err)
					}
				}
				if took := time.Since(began); !slices.Equal(got, items) || took != c.took {
					t.Errorf("%v after %s", got, took)
				}
			})
		})
	}
}

func TestOrderedCancelsAndAwaitsItsWorkWhenTheLoopEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ended atomic.Int32
		work := func(ctx context.Context, item int) (int, error) {
			if item > 0 {
				<-ctx.Done()
				time.Sleep(time.Second)
			}
			ended.Add(1)
			return item, nil
		}
		for range Ordered(t.Context(), Window[int]{Items: 3}, Each([]int{0, 1, 2, 3, 4}), work) {
			break
		}
		if ended.Load() != 3 {
			t.Errorf("%d items have ended", ended.Load())
		}
	})
}

func TestOrderedYieldsAnErrorOfItsItemsAfterTheEarlierResults(t *testing.T) {
	broken := errors.New("broken")
	items := func(yield func(int, error) bool) { _ = yield(1, nil) && yield(0, broken) && yield(2, nil) }
	var got []error
	for _, err := range Ordered(t.Context(), Window[int]{Items: 8}, items, func(_ context.Context, item int) (int, error) {
		return item, nil
	}) {
		got = append(got, err)
	}
	if !slices.Equal(got, []error{nil, broken}) {
		t.Errorf("errors: %v", got)
	}
}
