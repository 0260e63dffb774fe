package settings

import "path/filepath"

// SameDirectory reports whether two settings name the same directory. It does not follow links.
func SameDirectory(a, b string) bool {
	x, errA := filepath.Abs(a)
	y, errB := filepath.Abs(b)
	return a == b || errA == nil && errB == nil && x == y
}
