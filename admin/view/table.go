package view

// TopicTable describes the Iceberg table that the cluster maintains for a topic. The counts, except `misfits`, restart
// from zero when a broker takes over the export.
type TopicTable struct {
	Table    string `json:"table"`    // NAMESPACE.TABLE
	Location string `json:"location"` // where the table's files are stored; empty until an export has reported it
	Broker   int32  `json:"broker"`   // the exporting broker, which leads partition 0; -1 if there is none
	// `starting` until the first export has ended; `current`; `incomplete` if there are more misfits than
	// `firn.export.max.misfits`, or the export waits at hidden records; `failing`; `paused` if `firn.export.paused` is
	// set; or `unknown` if the broker did not respond.
	State  string `json:"state"`
	Reason string `json:"reason,omitempty"` // why it is incomplete, failing, paused or unknown
	// A time in RFC 3339. The table has every record that was committed before it, apart from accepted misfits. Omitted if
	// it is unknown, and for linked and attached topics.
	CompleteThrough string `json:"complete_through,omitempty"`
	// Time since the export last had read all committed records, capped at the time since the broker took it over; -1 if
	// unknown. It grows while a transaction is open.
	LagMs       int64 `json:"lag_ms"`
	Rows        int64 `json:"rows"`         // number of rows written
	DeadLetters int64 `json:"dead_letters"` // records that could not be converted to rows
	Missed      int64 `json:"missed"`       // offsets that were deleted before they were exported
	// Number of values, changes, records and offsets that the table lacks, including accepted ones. The count is stored in
	// the table, and persists until the table is repaired.
	Misfits int64 `json:"misfits"`
	// Which fields have misfits, and what to do about them. Omitted unless the caller has Read on the topic.
	Advice []string `json:"advice,omitempty"`
	// Why query engines may be unable to read the table, and what to do.
	Notice string `json:"notice,omitempty"`
}

// TableGap is a range of records that a topic's table lacks, because its export started or resumed after them.
type TableGap struct {
	Table     string `json:"table"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"` // exclusive
}
