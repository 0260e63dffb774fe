package human

import "strings"

// NearestNames returns the names with the smallest Distance from word, if that is at most maxEdits. It ignores the case
// of word.
func NearestNames(word string, names []string, maxEdits int) (nearest []string) {
	word = strings.ToLower(word)
	for _, name := range names {
		// The length difference is a cheap lower bound on the distance. Speed matters, because a node searches all settings
		// for every unknown FIRN_ variable.
		if max(len(word)-len(name), len(name)-len(word)) > maxEdits {
			continue
		}
		switch edits := EditDistance(word, name); {
		case edits < maxEdits:
			nearest, maxEdits = []string{name}, edits
		case edits == maxEdits:
			nearest = append(nearest, name)
		}
	}
	return nearest
}

// EditDistance returns the number of insertions, deletions, substitutions and adjacent transpositions needed to turn a
// into b.
func EditDistance(a, b string) int {
	before, above, row := make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := 1; i <= len(a); i++ {
		before, above, row = above, row, before
		row[0] = i
		for j := 1; j <= len(b); j++ {
			replaced := above[j-1]
			if a[i-1] != b[j-1] {
				replaced++
			}
			row[j] = min(replaced, above[j]+1, row[j-1]+1)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
	}
	return row[len(b)]
}
