package metastore

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/image"
)

// update is an applied command or a change of controller, queued for delivery to the watchers.
type update struct {
	image      *image.Image // nil if only the controller changed
	delta      image.Delta
	controller kafka.BrokerID // the new controller, if image is nil
	term       uint64         // the new Image.ControllerTerm, if image is nil
	number     uint64         // sequence number of the update
}

// maxUpdates limits the updates that are queued while a watcher is blocked, since each keeps an image in memory. At the
// limit, the backlog is replaced by one update with the newest image and Delta.Reset.
const maxUpdates = 8192

// watchers delivers each update in two stages. publish makes it the latest image, which the controller uses, and never
// blocks. run then calls the broker's watchers, which may wait for a disk, in order and from one goroutine. Only that
// goroutine sets the image that Store.Image returns, so that image stays in step with the watchers.
type watchers struct {
	work   chan struct{} // capacity 1; signals an update, a new watcher, or the end
	show   func(*image.Image)
	latest atomic.Pointer[image.Image]

	told      atomic.Uint64 // index of the last command delivered to all watchers
	delivered atomic.Uint64 // sequence number of the last update delivered to all watchers
	advanced  signal        // raised when delivered grows

	image *image.Image // the last delivered image; used only by run

	mu        sync.Mutex // guards the fields below
	list      []*watcher
	prompt    []func(*image.Image, image.Delta) // watchers that publish calls synchronously
	backlog   []update
	published uint64
	ended     bool
}

type watcher struct {
	tell   func(*image.Image, image.Delta)
	primed bool // has received a full image; used only by run
}

func newWatchers(first *image.Image, show func(*image.Image)) *watchers {
	first = first.With(func(next *image.Image) { next.Controller = kafka.NoBroker })
	show(first)
	w := &watchers{work: make(chan struct{}, 1), show: show, image: first}
	w.latest.Store(first)
	w.told.Store(first.Index)
	return w
}

// add registers tell, which receives the full image first and then each change.
func (w *watchers) add(tell func(*image.Image, image.Delta)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.list = append(w.list, &watcher{tell: tell})
	w.wake()
}

// addPrompt is like add, but tell is called by publish and must not block.
func (w *watchers) addPrompt(tell func(*image.Image, image.Delta)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.prompt = append(w.prompt, tell)
	img := w.latest.Load()
	tell(img, image.Delta{Index: img.Index, Reset: true})
}

func (w *watchers) wake() {
	retry.Wake(w.work)
}

// publish makes an update the latest image and queues it for the watchers.
func (w *watchers) publish(u update) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if before := w.latest.Load(); u.image == nil {
		u.image, u.delta = before, image.Delta{Index: before.Index, ControllerChanged: true}
	} else {
		u.controller, u.term = before.Controller, before.ControllerTerm
	}
	u.image = u.image.With(func(next *image.Image) { next.Controller, next.ControllerTerm = u.controller, u.term })
	w.latest.Store(u.image)
	if !u.delta.Empty() {
		for _, tell := range w.prompt {
			tell(u.image, u.delta)
		}
	}
	if len(w.backlog) >= maxUpdates {
		w.backlog, u.delta = nil, image.Delta{Index: u.image.Index, Reset: true}
	}
	w.published++
	u.number = w.published
	w.backlog = append(w.backlog, u)
	w.wake()
}

// end makes run return once the backlog is delivered.
func (w *watchers) end() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ended = true
	w.wake()
}

// run delivers updates to the watchers until end is called.
func (w *watchers) run() {
	for {
		u, list, ended := w.next()
		for _, watcher := range list {
			if !watcher.primed {
				watcher.primed = true
				watcher.tell(w.image, image.Delta{Index: w.image.Index, Reset: true})
			}
		}
		switch {
		case u.image != nil:
			w.deliver(u, list)
		case ended:
			return
		default:
			<-w.work
		}
	}
}

// next dequeues the oldest update, or returns the zero update if the backlog is empty. It also returns the current
// watchers, and whether end has been called.
func (w *watchers) next() (u update, list []*watcher, ended bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.backlog) > 0 {
		u, w.backlog[0] = w.backlog[0], update{}
		w.backlog = w.backlog[1:]
	}
	return u, w.list[:len(w.list):len(w.list)], w.ended
}

func (w *watchers) deliver(u update, list []*watcher) {
	w.image = u.image
	w.show(w.image)
	if !u.delta.Empty() {
		for _, watcher := range list {
			watcher.tell(w.image, u.delta)
		}
	}
	w.told.Store(w.image.Index)
	w.delivered.Store(u.number)
	w.advanced.raise()
}

// await waits until reached returns true, and checks it after each delivered update. It fails when ctx ends or stopping
// is closed. stopping may be nil.
func (w *watchers) await(ctx context.Context, stopping <-chan struct{}, reached func() bool) error {
	for {
		advanced := w.advanced.wait()
		if reached() {
			return nil
		}
		select {
		case <-advanced:
		case <-stopping:
			return ErrStopped
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// AwaitWatchers waits until the watchers have processed every update published before the call. Image is then at least
// as new as Latest was at the time of the call.
func (s *Store) AwaitWatchers(ctx context.Context) error {
	w := s.watchers
	w.mu.Lock()
	published := w.published
	w.mu.Unlock()
	return w.await(ctx, s.stopping, func() bool { return w.delivered.Load() >= published })
}

// Latest returns the metadata with every command that this node has applied. It is ahead of Image while a watcher is
// busy, so the broker may not have acted on it yet.
func (s *Store) Latest() *image.Image { return s.watchers.latest.Load() }

// ControllerView is the store as the controller uses it. Its own methods, unlike those of Store, do not wait for the
// broker's watchers: the controller must keep working while the broker on its node waits for a disk.
type ControllerView struct{ *Store }

// Image returns Store.Latest, which may be ahead of Store.Image.
func (v ControllerView) Image() *image.Image { return v.Latest() }

// Watch registers tell, which is called with the latest image (Delta.Reset) and then for each change, before its
// proposer gets the result. tell must not block.
func (v ControllerView) Watch(tell func(*image.Image, image.Delta)) { v.watchers.addPrompt(tell) }
