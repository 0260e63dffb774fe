package view

// The paths of the erasure routes. PathErase and PathErasureDryRun are followed by a topic name, if there is only one.
const (
	PathErasures      = "/api/v1/erasures"
	PathErase         = PathErasures + "/topics"
	PathErasureDryRun = PathErasures + "/dry-run"
)

// ErasureDone is the final state of an Erasure.
const ErasureDone = "done"

// Erasures lists the running and the recent erasures.
type Erasures struct {
	Erasures []Erasure `json:"erasures"` // the newest first
}

// ErasureOrder is the result of a request to erase records from several topics.
type ErasureOrder struct {
	Erasures []Erasure `json:"erasures"` // one for each topic, all with the same salt
	// Why the erasure of a topic could not be stored after that of the first was.
	Failures []string `json:"failures,omitempty"`
}

// Erasure is the progress of a request to erase records from a topic.
type Erasure struct {
	ID    string `json:"id"`
	Topic string `json:"topic"`
	// The current stage. The stages are, in order: rewriting, dropping, verifying, collecting, confirming, finishing,
	// done.
	State     string `json:"state"`
	Principal string `json:"principal"`  // the user who requested the erasure
	OrderedAt int64  `json:"ordered_at"` // when the erasure was requested, in Unix milliseconds
	ByOffset  bool   `json:"by_offset"`  // whether the uploaded file listed offsets instead of keys
	// The fields and headers whose values the file listed, such as value:customer.id and header:tenant.
	Terms   []string `json:"terms,omitempty"`
	Entries int64    `json:"entries"` // number of distinct keys, values or offsets in the uploaded file
	Records int64    `json:"records"` // number of records removed from the topic so far
	Objects int64    `json:"objects"` // number of objects rewritten so far
	// Percentage of the offsets that the partition leaders have read in the current stage; 100 in stages without such a
	// scan.
	Percent int             `json:"percent"`
	Waiting []string        `json:"waiting"` // what the erasure is waiting for
	Blocked bool            `json:"blocked"` // whether the erasure is stuck and may need an operator
	Receipt *ErasureReceipt `json:"receipt"` // null until the erasure is done
	// The salt of the receipt's input_digest. It is only in the response that starts the erasure; the cluster does not
	// keep it.
	Salt string `json:"salt,omitempty"`
	// Warnings about the input and the effects on consumers; only in the response that starts the erasure.
	Notes []string `json:"notes,omitempty"`
}

// ErasureReceipt is the outcome of a finished erasure.
type ErasureReceipt struct {
	Object      string `json:"object"`       // the key of the receipt in the bucket
	FinishedAt  int64  `json:"finished_at"`  // Unix milliseconds
	InputDigest string `json:"input_digest"` // SHA-256 of the salt followed by the uploaded file
	// The topic's Iceberg table, if the erasure covered one; otherwise empty.
	Table     string                `json:"table"`
	TableRows int64                 `json:"table_rows"`
	Brokers   []ErasureConfirmation `json:"brokers"`
	Unreached []string              `json:"unreached"` // places that may still hold copies, which firn cannot erase
}

// ErasureConfirmation records when a broker last confirmed that its disks hold no copy of the erased records.
type ErasureConfirmation struct {
	Broker int32 `json:"broker"`
	At     int64 `json:"at"` // Unix milliseconds
}

// ErasureEstimate is the result of a dry run: what an erasure would remove from a topic. It does not count rows in the
// topic's Iceberg table.
type ErasureEstimate struct {
	Topic     string   `json:"topic"`
	ByOffset  bool     `json:"by_offset"`
	Terms     []string `json:"terms,omitempty"` // as in an Erasure
	Entries   int64    `json:"entries"`         // number of distinct keys, values or offsets in the uploaded file
	Unmatched int64    `json:"unmatched"`       // number of entries that match no record
	Records   int64    `json:"records"`
	Objects   int64    `json:"objects"`   // number of objects to rewrite
	Bytes     int64    `json:"bytes"`     // total size of the objects to rewrite
	Notes     []string `json:"notes"`     // warnings about the input and the effects on consumers
	Obstacles []string `json:"obstacles"` // what would keep the erasure from starting or finishing
	// Why an order would be refused; it is also the first obstacle. Without it, obstacles only make the erasure wait.
	Refusal string `json:"refusal,omitempty"`
	// Number of doubtful records, such as those that cannot be decoded. With undecodable=erase, records includes them.
	Undecodable        int64               `json:"undecodable,omitempty"`
	UndecodableRecords []UndecodableRecord `json:"undecodable_records,omitempty"` // the first 1,000 of them
}

// UndecodableRecord is a record that an erasure by field cannot read, or cannot match with certainty.
type UndecodableRecord struct {
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Reason    string `json:"reason"`
}

// ErasureEstimates is the result of a dry run for several topics.
type ErasureEstimates struct {
	Estimates []ErasureEstimate `json:"estimates"` // one for each topic
	Unmatched int64             `json:"unmatched"` // number of entries that match no record of any topic
}
