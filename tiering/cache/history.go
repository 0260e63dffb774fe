package cache

import "container/list"

// history remembers recent downloads and their logical times. It covers about twice the cache's capacity.
type history struct {
	limit int
	known map[ID]*list.Element
	order *list.List // list of *asking, least recently downloaded first
}

type asking struct {
	id ID
	at int64
}

const (
	// usualBytes is the typical chunk size.
	usualBytes = 4 << 20
	minHistory = 64
	maxHistory = 1 << 16
)

func newHistory(bytes int64) history {
	return history{
		limit: int(min(max(2*bytes/usualBytes, minHistory), maxHistory)),
		known: map[ID]*list.Element{}, order: list.New(),
	}
}

// note records a download, and returns the logical time of the previous one, if any.
func (h *history) note(id ID, now int64) (before int64, again bool) {
	if place, found := h.known[id]; found {
		last := place.Value.(*asking)
		before, last.at = last.at, now
		h.order.MoveToBack(place)
		return before, true
	}
	if h.order.Len() == h.limit {
		oldest := h.order.Remove(h.order.Front()).(*asking)
		delete(h.known, oldest.id)
	}
	h.known[id] = h.order.PushBack(&asking{id: id, at: now})
	return 0, false
}
