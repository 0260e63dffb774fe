package groups

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/firnlog/firn/broker/group"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// catchUpWait is how long an offset lookup waits for the linked topics to catch up with the source. Even a link
	// without lag needs one round trip to the source.
	catchUpWait = 500 * time.Millisecond
	// abandonedAfter is how long the state of a waiting lookup is kept if the client does not retry. Clients retry far
	// more often.
	abandonedAfter = 15 * time.Second
	// maxWaits limits the number of waiting lookups whose state is kept. For any further lookup, each retry waits for the
	// source's current end offsets instead of those from the first attempt.
	maxWaits = 10_000
)

var errBehind = errors.New("the copy is behind the group's offsets")

// wait is the state of an offset lookup that a client retries until the copy has caught up. It keeps the source's end
// offsets from the first attempt, so that it finishes even if the source keeps growing.
type wait struct {
	offsets []group.SourceOffset
	ends    link.Ends
	behind  []string
	renewed bool // true if the wait was restarted because the group committed at the source
	// True if the wait ended with a member joining; that member's OffsetFetch then reuses the same end offsets.
	joined  bool
	askedAt time.Time
}

type waitKey struct {
	group, topics   string
	members, stable bool
}

type waits struct {
	mu    sync.Mutex // a leaf lock
	byKey map[waitKey]wait
}

func (w *waits) get(key waitKey) (wait, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	one, found := w.byKey[key]
	return one, found && time.Since(one.askedAt) < abandonedAfter
}

// resume returns the saved wait that a lookup continues: that of an earlier attempt, or of a member's recent join. If
// there is none, it returns now, which holds the offsets just read from the source.
func (w *waits) resume(key waitKey, now wait) wait {
	first, found := w.get(key)
	joined, admitted := w.get(joinedKey(key.group))
	changed := func(one group.SourceOffset) bool { return !slices.Contains(joined.offsets, one) }
	if admitted && !slices.ContainsFunc(now.offsets, changed) {
		first, found = wait{offsets: now.offsets, ends: joined.ends}, true
	}
	if !found || first.ends == nil {
		return now
	}
	fixed := maps.Clone(now.ends)
	fixed.Lower(first.ends)
	first.ends = fixed
	return first
}

// ofMembers returns the saved wait from an earlier attempt of a lookup, or else from a member's recent join. It returns
// false if there is none, or if the group is a consumer group without members in this cluster.
func (w *waits) ofMembers(lookup group.Lookup) (wait, bool) {
	one, found := w.get(keyOf(lookup))
	if !found {
		one, found = w.get(joinedKey(lookup.Group))
	}
	return one, found && (lookup.Members || lookup.Share)
}

func joinedKey(id string) waitKey { return waitKey{group: id, members: true} }

func (w *waits) put(key waitKey, one wait) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.byKey, key)
	if (len(one.behind) > 0 || one.joined) && len(w.byKey) < maxWaits {
		one.askedAt = time.Now()
		w.byKey[key] = one
	}
}

// current forgets abandoned waits, and returns the topics that each group is still waiting for.
func (w *waits) current() map[string][]string {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.byKey, func(_ waitKey, one wait) bool { return time.Since(one.askedAt) >= abandonedAfter })
	topics := map[string][]string{}
	for key, one := range w.byKey {
		if !one.joined {
			topics[key.group] = append(topics[key.group], one.behind...)
		}
	}
	return topics
}

func keyOf(lookup group.Lookup) waitKey {
	return waitKey{lookup.Group, strings.Join(lookup.Topics, " "), lookup.Members, lookup.Stable}
}

// streamsTopics filters topics in place to those that hold a group's Kafka Streams state.
func streamsTopics(lookup group.Lookup, topics []string) []string {
	return slices.DeleteFunc(topics, func(name string) bool {
		return lookup.Share || !link.IsStreamsTopic(lookup.Group, name)
	})
}

// readOwnEnds reads the source's end offsets of the topics in offsets, and of the group's Kafka Streams topics.
// stateful is true if the group has Streams topics. Deleted and pending offsets are ignored; if there are no others, it
// reads nothing and returns nil and false.
func (f *Follower) readOwnEnds(ctx context.Context, img *image.Image, l *image.Link, lookup group.Lookup,
	offsets []group.SourceOffset,
) (ends link.Ends, stateful bool, err error) {
	client, state := f.options.Source(l), f.stateOf(l)
	var inputs, named []string
	for _, one := range offsets {
		if !one.Deleted && !one.Pending && !slices.Contains(inputs, one.Topic) {
			inputs = append(inputs, one.Topic)
		}
	}
	if len(inputs) == 0 {
		return nil, false, nil
	}
	if !lookup.Members && !lookup.Stable { // probably an admin tool, so skip the search for topics that are not linked yet
		named = append(streamsTopics(lookup, topicsOf(img, l, state, nil)), inputs...)
	}
	metadata, err := client.Metadata(ctx, slices.Compact(slices.Sorted(slices.Values(named))))
	if err != nil {
		return nil, false, err
	}
	stores := topicsOf(img, l, state, metadata.Topics)
	for _, from := range metadata.Topics { // Kafka Streams creates its missing topics before it asks for offsets
		if topic, exists := img.TopicInfo(from.Name); exists && topic.Link == nil && state.takes(l, &from) {
			stores = append(stores, from.Name)
		}
	}
	stores = streamsTopics(lookup, stores)
	return link.ReadEnds(ctx, client, img, metadata, slices.Concat(inputs, stores)), len(stores) > 0, nil
}

// awaitCopy waits briefly for the copy of a group's topics to catch up with the offsets just read from the source. It
// returns the offsets to give to the client, or errBehind if the client must retry.
func (f *Follower) awaitCopy(ctx context.Context, img *image.Image, l *image.Link, lookup group.Lookup,
	offsets []group.SourceOffset,
) ([]group.SourceOffset, error) {
	ends, stateful, err := f.readOwnEnds(ctx, img, l, lookup, offsets)
	if err != nil {
		return nil, err
	}
	if ends == nil {
		return offsets, nil
	}
	waits, key, now := &f.stateOf(l).waits, keyOf(lookup), wait{offsets: offsets, ends: ends}
	first := waits.resume(key, now)
	outdated := !slices.Equal(first.offsets, offsets)
	found := f.watch(ctx, lookup, &first, &now, outdated)
	switch rest := withoutStopped(offsets, now.behind, found); {
	case !stateful && lookup.HasCopy && len(rest) < len(offsets):
		// Omit the stopped topics; as for a paused topic, their stored offsets apply.
		return f.awaitCopy(ctx, img, l, lookup, rest)
	case len(now.behind) == 0:
		first = now
	case len(first.behind) == 0 && outdated && (stateful || !first.renewed):
		// The group has committed at the source during the wait, and may have stopped since, so restart the wait with its new
		// offsets. For a stateless group, restart only once: if it runs in both clusters, it reprocesses records anyway. For
		// a stateful group, always restart, because Streams state that is newer than the offsets would stay wrong.
		first = now
		first.renewed = true
	}
	waits.put(key, first)
	if len(first.behind) > 0 {
		return nil, errBehind
	}
	if first.joined = lookup.Joins; first.joined {
		waits.put(joinedKey(lookup.Group), first)
	}
	offsets = slices.Clone(first.offsets)
	if !lookup.Share && (lookup.Members || !lookup.Stable && lookup.HasCopy || !f.passesAll(ctx, img, l)) {
		holdBack(lookup.Group, offsets, nil, found, nil)
	}
	return offsets, nil
}

// withoutStopped returns offsets without the topics that are listed in behind and whose copy has stopped.
func withoutStopped(offsets []group.SourceOffset, behind []string, found reports) []group.SourceOffset {
	stopped := stoppedTopics(found)
	return slices.DeleteFunc(slices.Clone(offsets), func(one group.SourceOffset) bool {
		return stopped[one.Topic] && slices.Contains(behind, one.Topic)
	})
}

// watch waits up to catchUpWait for the linked topics to catch up, and returns the partition leaders' last reports.
// first and now hold the source's end offsets from a lookup's first and current attempt, and watch sets their behind
// fields to the lagging topics. If outdated is true, reaching first's end offsets does not end the wait.
func (f *Follower) watch(ctx context.Context, lookup group.Lookup, first, now *wait, outdated bool) reports {
	isState := func(topic string) bool { return link.IsStreamsTopic(lookup.Group, topic) }
	backoff, start := retry.Backoff{Min: catchUpWait / 50, Max: catchUpWait / 2}, time.Now()
	for {
		found := f.collect(ctx, now.ends)
		img := f.options.Metadata.Image()
		first.behind, now.behind = first.ends.Behind(img, found, isState), now.ends.Behind(img, found, isState)
		if len(now.behind) == 0 || len(first.behind) == 0 && !outdated || time.Since(start) >= catchUpWait ||
			retry.Sleep(ctx, backoff.Next()) != nil {
			return found
		}
	}
}

// passesAll reports whether all of the link's topics have reached the source's current end offsets. If so, group
// offsets that were just read can be stored without waiting for a poll.
func (f *Follower) passesAll(ctx context.Context, img *image.Image, l *image.Link) bool {
	ctx, cancel := context.WithTimeout(ctx, catchUpWait)
	defer cancel()
	ends, err := f.readAllEnds(ctx, img, l)
	found := f.collect(ctx, ends)
	return err == nil && len(ends.Behind(f.options.Metadata.Image(), found, always)) == 0
}
