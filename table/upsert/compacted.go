package upsert

import (
	"maps"
	"slices"

	"github.com/firnlog/firn/table/columns"
)

// hole records a partition's last gap from compaction. End is the offset after the gap, and the records that replaced
// the missing ones are below LogEnd.
type hole struct {
	End    int64 `json:"end"`
	LogEnd int64 `json:"log_end"`
}

// Missing notes that the record just before offset end is not in the log. Call it in offset order with the calls of
// Add.
func (c *Changes) Missing(partition int32, end int64) { c.holeEnds[partition] = end }

// Compacted declares that compaction removed the records reported to Missing. logEnds holds the log end offsets after
// the read. A removed record may have changed a large value that later Debezium events omit, so values inherited across
// such a gap count as uncertain, also in later runs.
func (c *Changes) Compacted(logEnds map[int32]int64) {
	c.compacted = true
	for partition, end := range c.holeEnds {
		c.history.Holes[partition] = hole{end, logEnds[partition]}
	}
}

func (c *Changes) forgetHoles() {
	maps.DeleteFunc(c.history.Holes, func(partition int32, h hole) bool { return h.LogEnd <= c.From[partition] })
	c.compacted = len(c.history.Holes) > 0
}

func (c *Changes) holeBefore(p place) (end int64) {
	if len(c.history.Holes)+len(c.holeEnds) == 0 {
		return 0
	}
	if h := c.history.Holes[p.Partition]; h.End <= p.Offset && p.Offset < h.LogEnd {
		end = h.End
	}
	return max(end, c.holeEnds[p.Partition])
}

// Witness records that the topic still contains a record with this key, for RemoveVanished. If the key cannot be
// decoded, reason says why. Call it after the last Add, in offset order within each partition.
func (c *Changes) Witness(record *columns.Record) (reason, err error) {
	event, reason := c.Decoder.Decode(&columns.Record{Key: record.Key, Headers: record.Headers})
	if reason != nil || event.Record.Key == nil {
		return reason, nil
	}
	if event.KeySchema != nil {
		c.mixedKeySchemas = c.mixedKeySchemas || c.keySchema != nil && c.keySchema != event.KeySchema
		c.keySchema = event.KeySchema
	}
	v := version{place: place{Partition: record.Partition, Offset: record.Offset}, origin: witness}
	c.entry = v.append(c.entry[:0])
	return nil, c.sorted.Add(c.identity.ofEvent(event), c.entry)
}

// RemoveVanished declares that Witness has seen every record of the topic, so rows whose keys have vanished are
// removed. Compaction replaces a record only with a later one of its key. So if the log has neither a row's record nor
// a later one with its key, a tombstone deleted the key and has since expired. Rows below Options.LostEnds are kept,
// because their records may have been lost instead.
func (c *Changes) RemoveVanished() { c.witnessed = true }

// MayMissVanished reports, after Prepare, whether RemoveVanished may have kept the row of a deleted key. A tombstone
// only compacts away records with the same key bytes in its own partition, so an older record can survive in another
// partition or under another key schema. repartitioned is true if the topic has gained partitions.
func (c *Changes) MayMissVanished(repartitioned bool) bool {
	return c.witnessed && (repartitioned || c.history.Scattered || c.mixedKeySchemas)
}

func (c *Changes) hasVanished(p place, witnesses []place) bool {
	return c.witnessed && p.Partition != noPartition && !slices.ContainsFunc(witnesses, func(w place) bool {
		return w.Partition == p.Partition && (w.Offset >= p.Offset || p.Offset < c.LostEnds[p.Partition])
	})
}
