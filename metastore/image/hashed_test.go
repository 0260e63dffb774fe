package image

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestAHashTrieAgreesWithAMap(t *testing.T) {
	const keys = 1000
	expect := func(trie hashed[string], want map[string]string) {
		t.Helper()
		var listed []string
		trie.each(func(value string) bool { listed = append(listed, value); return true })
		if !slices.Equal(listed, slices.Sorted(maps.Values(want))) || trie.empty() != (len(want) == 0) {
			t.Fatalf("%q, empty: %t; want %q", listed, trie.empty(), want)
		}
		for n := range keys {
			if key := fmt.Sprint(n); trie.get(KeyOf(key)) != want[key] {
				t.Fatalf("%s has %q, want %q", key, trie.get(KeyOf(key)), want[key])
			}
		}
	}
	random, trie, set := rand.New(rand.NewPCG(1, 2)), hashed[string]{}, map[string]string{}
	for _, kept := range []int{5, 20, 500, keys, 500, 1, 0} {
		trieBefore, setBefore := trie, maps.Clone(set)
		for i, n := range random.Perm(keys) {
			key := fmt.Sprint(n)
			set[key] = fmt.Sprint(n, kept)
			trie = trie.put(key, set[key], i < kept)
			if i >= kept {
				delete(set, key)
			}
		}
		expect(trie, set)
		expect(trieBefore, setBefore)
	}
}
