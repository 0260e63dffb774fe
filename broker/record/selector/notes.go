package selector

import (
	"fmt"
	"sync"
)

// Notes collects what may have kept Selectors from finding records, once for each topic and kind. It is safe for
// concurrent use. The zero value is ready.
type Notes struct {
	mu      sync.Mutex // guards the fields below; a leaf lock
	seen    map[[2]string]bool
	pending []string
}

func (n *Notes) add(topic, kind, format string, args ...any) {
	if n == nil {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.seen == nil {
		n.seen = map[[2]string]bool{}
	}
	if key := [2]string{topic, kind}; !n.seen[key] {
		n.seen[key], n.pending = true, append(n.pending, fmt.Sprintf(format, args...))
	}
}

// Take returns the notes that it has not returned before. n may be nil.
func (n *Notes) Take() (notes []string) {
	if n == nil {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	notes, n.pending = n.pending, nil
	return notes
}
