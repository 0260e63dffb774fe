package backup

import (
	"context"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Erase works toward deleting all versions of the backup objects whose records were copied before the given metadata
// log index. Newer objects contain no records that were in remote segments at that index. It also deletes what is set
// aside of the topic. It returns a description of what it is waiting for, or "" when done. Call it on the controller.
func (s *Service) Erase(ctx context.Context, topic kafka.TopicID, index uint64) (waitsFor string, err error) {
	// While the backup is off, treat every backup object as old, because none is needed.
	off := s.interval.Load() == 0
	ctx, cancel := watchdog.WithTimeout(ctx, sweepTimeout)
	defer cancel()
	bucket, err := s.options.Metadata.BucketRecord()
	if err != nil {
		return "", err
	}
	for _, cluster := range append([]kafka.UUID{s.location.Cluster}, bucket.Predecessors...) {
		location := Location{s.options.Bucket, cluster}
		isOlder := func(l *listed) bool {
			return l.part == recordsPrefix && (off || cluster != s.location.Cluster || l.numbers[0] < index)
		}
		first, err := location.firstRecords(ctx)
		if err != nil {
			return "", err
		}
		if isOlder(&first) {
			retry.Wake(s.sweepWake)
			if name := s.controller.Load().free(index); name != "" {
				return "the upload of " + name + ", which needs backup objects from before the erasure", nil
			}
			return "the grace period of old backup objects (firn.tier.gc.grace.ms)", nil
		}
		// Only now, because until then the older objects could be set aside.
		if err := s.eraseAside(ctx, location, topic); err != nil {
			return "", err
		}
		// The object versions that Discard leaves in a versioned bucket may have any metadata log index.
		isObsolete := func(l *listed) bool { return isOlder(l) || l.part == recordsPrefix && s.isOver(cluster, l) }
		if err := location.purge(ctx, isObsolete); err != nil {
			return "", err
		}
	}
	return "", nil
}

// firstRecords returns the backup object under records/ with the lowest metadata log index, or the zero value. It
// ignores those that are set aside.
func (f Location) firstRecords(ctx context.Context) (first listed, err error) {
	err = f.Bucket.List(ctx, f.prefix(recordsPrefix), "", func(info objectstore.ObjectInfo) error {
		_, isAside := ParseAside(info.Key)
		if l, ours := f.parse(info); ours && !isAside {
			first = l
			return fs.SkipAll
		}
		return nil
	})
	return first, err
}

// free asks the leaders to replace the backup objects older than a metadata log index with remote segments. It asks at
// most once per grace period, because each request rolls every active partition. It returns the name of a partition
// that still depends on such an object, or "".
func (c *controller) free(index uint64) string {
	if c == nil {
		return ""
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ledger == nil {
		return ""
	}
	if index > c.erasedIndex && time.Since(c.erasedAt) >= c.options.Grace {
		c.erasedIndex, c.erasedAt = index, time.Now()
	}
	round := c.ledger.lastRoundBefore(index)
	var names []string
	for id, e := range c.ledger.entries {
		if len(e.Spans) > 0 && e.Spans[0].First <= round {
			topic, _ := c.options.Metadata.Image().TopicInfoByID(id.ID)
			names = append(names, fmt.Sprintf("%s-%d", topic.Name, id.Partition))
		}
	}
	switch len(names) {
	case 0:
		return ""
	case 1:
		return names[0]
	}
	return fmt.Sprintf("%s, the first of %d partitions", slices.Min(names), len(names))
}
