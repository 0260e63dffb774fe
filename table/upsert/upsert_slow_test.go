//go:build integration

package upsert

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestRandomHistoryEqualsAMap(t *testing.T) {
	for seed := range uint64(6) {
		l, random, model := newLake(t), rand.New(rand.NewPCG(seed, 0)), map[string][2]string{}
		l.options.SortBytes, l.options.RewriteFiles = []int{512, 8 << 10, 0}[seed%3], seed%2 == 1
		for range 15 {
			for range random.IntN(150) {
				// Long keys share their truncated bounds.
				key, partition := strings.Repeat("k", int(seed/4)*70)+fmt.Sprint(random.IntN(200)), random.Int32N(3)
				a, b := fmt.Sprint("a", l.offset), fmt.Sprint("b", l.offset)
				old, exists := model[key]
				switch n := random.IntN(400); {
				case n == 0:
					l.send(partition, l.offset, "", `{"op":"t"}`)
					clear(model)
				case n < 80:
					l.send(partition, l.offset, key, []string{"", `{"op":"d"}`}[n%2])
					delete(model, key)
				case n < 200 && exists:
					l.send(partition, l.offset, key, event("u", `{"a":"`+a+`","b":"`+unavailable+`"}`))
					model[key] = [2]string{a, old[1]}
				default:
					l.send(partition%2, l.offset, key, event("c", `{"a":"`+a+`","b":"`+b+`"}`))
					model[key] = [2]string{a, b}
				}
			}
			c := l.collect()
			if random.IntN(3) == 0 {
				must(c.Prepare(t.Context(), l.table()))
				l.merge(1 + random.IntN(4))
			}
			l.commit(c)
			got := l.rows()
			if !maps.EqualFunc(got, model, func(row string, want [2]string) bool { return row == want[0]+"|"+want[1] }) {
				maps.DeleteFunc(got, func(key, row string) bool { return row == model[key][0]+"|"+model[key][1] })
				t.Fatalf("seed %d: the table differs from %d keys of the map; wrong rows: %v", seed, len(model), got)
			}
		}
	}
}
