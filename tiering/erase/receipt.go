package erase

import (
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/metastore/image"
)

// Receipt is the record of a finished erasure. It is stored in the bucket as JSON.
type Receipt struct {
	Version    int       `json:"version"`
	ID         string    `json:"id"`
	Topic      string    `json:"topic"`
	TopicID    string    `json:"topic_id"`
	Principal  string    `json:"principal"`
	OrderedAt  time.Time `json:"ordered_at"`
	FinishedAt time.Time `json:"finished_at"`
	ByOffset   bool      `json:"by_offset"`
	Terms      []string  `json:"terms,omitempty"` // the fields and headers whose values the input has
	Entries    int64     `json:"entries"`         // distinct keys, offsets or values in the input
	Digest     string    `json:"input_digest"`    // the salted SHA-256 of the input file; see keylist.Proof
	EndOffsets []int64   `json:"end_offsets"`     // for each partition, the offset below which records were erased
	Records    int64     `json:"records"`
	Objects    int64     `json:"objects"` // number of rewritten objects
	Table      string    `json:"table"`   // the exported table that was erased too, or ""
	TableRows  int64     `json:"table_rows"`

	Brokers   []Confirmation `json:"brokers"`
	Unreached []string       `json:"unreached"` // places that firn cannot erase and that may hold copies
}

// Confirmation records when a broker last verified that its disks hold no copy of the erased records.
type Confirmation struct {
	Broker int32     `json:"broker"`
	At     time.Time `json:"at"`
}

// ReceiptKey returns the key of an erasure's receipt, under the prefix of the cluster that has erased the records.
func ReceiptKey(e *image.Erasure) string {
	return e.Origins[len(e.Origins)-1].Hex() + "/erased/" + e.ID.Hex() + ".json"
}

func newReceipt(e *image.Erasure) *Receipt {
	r := &Receipt{
		Version: 1, ID: e.ID.Hex(), Topic: e.Topic, TopicID: e.TopicID.String(), Principal: e.Principal,
		OrderedAt: time.UnixMilli(e.OrderedAt).UTC(), FinishedAt: time.UnixMilli(e.FinishedAt).UTC(),
		ByOffset: e.ByOffset, Entries: e.Entries, Digest: e.Digest, TableRows: e.TableRows,
		Terms: e.Terms, Brokers: []Confirmation{}, Unreached: slices.Clone(e.Unreached),
	}
	for _, p := range e.Partitions {
		r.EndOffsets, r.Records, r.Objects = append(r.EndOffsets, p.End), r.Records+p.Records, r.Objects+p.Objects
	}
	for _, node := range e.Nodes {
		if node.Confirmed == image.ErasureConfirming {
			r.Brokers = append(r.Brokers, Confirmation{int32(node.ID), time.UnixMilli(node.ConfirmedAt).UTC()})
		} else if node.Broker {
			r.Unreached = append(r.Unreached, fmt.Sprintf("the disks of broker %d, which was unregistered", node.ID))
		}
	}
	for _, cluster := range e.Origins[:max(len(e.Origins)-1, 0)] {
		r.Unreached = append(r.Unreached, "the disks of cluster "+cluster.Hex()+", from which the topic was restored")
	}
	if e.TableErased {
		r.Table = e.Table
		r.Unreached = append(r.Unreached, "rows without an offset in table "+e.Table+", its files outside data/, and "+
			"unreferenced files that may belong to another engine or table")
	} else if e.Table != "" {
		r.Unreached = append(r.Unreached, "table "+e.Table+", which the cluster no longer maintains")
	}
	if slices.Contains(e.Unreached, otherCopies) {
		return r
	}
	// The metadata of release 0.7 has none of the general limits.
	r.Unreached = append(r.Unreached,
		"consumers, dead-letter topics and other topics that records were copied to",
		"exports, and tables that the cluster does not maintain",
		"other clusters that copy the topic through links or mirroring",
		"the source of a linked topic, and records that were copied from it after the order",
		"the caches of read replicas until they read the next checkpoint, and their tables",
		"backups and copies of the bucket",
		"old object versions of earlier topics with this name whose objects were already deleted",
		"freed disk blocks and memory, disk snapshots, and disks that were removed from the cluster")
	return r
}
