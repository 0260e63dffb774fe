package erase

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase/keylist"
)

// Erasing the newest record of a key can change what is current for others, in two ways.
//
// In a compacted topic, it would make the value before it current again. An erasure by offset or by terms may therefore
// take a key's newest record only together with all its older values. That includes aborted and hidden ones, and those
// behind a tombstone, which another erasure may take. Older values need no check.
//
// In any topic, it may be the change event by which a row has passed from the erased person to another. That event is
// the only source of the other's row, so the user must choose to erase it.

// maxKeyExamples limits the keys that a refusal describes.
const maxKeyExamples = 5

// ErrRevival means that an erasure would make an older value current again.
var ErrRevival = errors.New("the erasure would make older values current again in this compacted topic")

// needsRevivalCheck reports whether an erasure could make an older value current.
func (r *Eraser) needsRevivalCheck(img *image.Image, topic kafka.TopicID, list *keylist.List) bool {
	return !list.ByKey() && r.isCompacted(img, topic)
}

// keyCount counts keys, and keeps the first one of each partition.
type keyCount struct {
	count int
	first map[int32]versions
}

func (c *keyCount) add(partition int32, key versions) {
	if c.first == nil {
		c.first = map[int32]versions{}
	}
	c.count++
	if known, found := c.first[partition]; !found || key.listed < known.listed {
		c.first[partition] = key
	}
}

func (c *keyCount) examples(describe func(partition int32, key versions) string) string {
	var all []string
	for _, partition := range slices.Sorted(maps.Keys(c.first)) {
		all = append(all, describe(partition, c.first[partition]))
	}
	return strings.Join(all[:min(len(all), maxKeyExamples)], ", ")
}

func positionOf(partition int32, key versions) string { return fmt.Sprint(partition, ":", key.listed) }

// checkNewest refuses an erasure that would change what is current for others. The caller holds r.counting.
func (r *Eraser) checkNewest(ctx context.Context, x *Examined) error {
	compacted := r.needsRevivalCheck(x.img, x.topic.ID, x.List)
	if !compacted && x.Found.shared == 0 {
		return nil
	}
	export := settings.ExportOf(x.topic.Configs)
	var revived, shared, unexported keyCount
	err := r.eachNewest(ctx, x, func(partition int32, key versions) {
		if compacted && key.older >= 0 {
			revived.add(partition, key)
		}
		if key.shared {
			shared.add(partition, key)
		}
		if key.shared && export.Table != "" && export.Mode == "debezium" && key.listed >= x.Table.Next[partition] {
			unexported.add(partition, key)
		}
	})
	switch {
	case err != nil:
		return err
	case revived.count > 0:
		return revivalError(&revived, x.List)
	case shared.count > 0 && !x.EraseShared:
		return refuse("the newest event of %s, such as %s, has a listed value only in its row before the change, and is "+
			"the only source of the row after it: send those rows again with an incremental snapshot, or add --erase-shared "+
			"(HTTP: erase_shared=true) to erase the events. A table in the mode debezium then keeps the rows",
			human.Count(shared.count, "key"), shared.examples(positionOf))
	case unexported.count > 0:
		return refuse("table %s would lose rows of others, because it is not known to have the events such as %s: wait "+
			"until it is current", export.Table, unexported.examples(positionOf))
	}
	return nil
}

func revivalError(revived *keyCount, list *keylist.List) error {
	advice := "erase by key, "
	if list.ByOffset() {
		advice += "list the older records too, "
	}
	examples := revived.examples(func(partition int32, key versions) string {
		return fmt.Sprintf("%d:%d instead of %s", partition, key.older, positionOf(partition, key))
	})
	return fmt.Errorf("%w, for %s, such as %s: %sor first produce a new value or tombstone for each key", ErrRevival,
		human.Count(revived.count, "key"), examples, advice)
}
