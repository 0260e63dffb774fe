package view

// TopicTable describes the Iceberg table that the cluster maintains for a topic. The counts, except `misfits`, restart
// from zero when a broker takes over the export.
type TopicTable struct {
	Table    string `json:"table"`    // NAMESPACE.TABLE
	Location string `json:"location"` // where the table's files are stored; empty until an export has reported it
	Broker   int32  `json:"broker"`   // the exporting broker, which leads partition 0; -1 if there is none
	// `starting` until the first export has ended; `current`; `incomplete` if there are more misfits than
	// `firn.export.max.misfits`; `waiting` if the export has reached hidden records; `failing`; `paused` if
	// `firn.export.paused` is set; or `unknown` if the broker did not respond.
	State  string `json:"state"`
	Reason string `json:"reason,omitempty"` // why it is incomplete, waiting, failing, paused or unknown
	// Time since the table last contained all committed records, capped at the time since the broker took over the export;
	// -1 if unknown.
	LagMs       int64 `json:"lag_ms"`
	Rows        int64 `json:"rows"`         // number of rows written
	DeadLetters int64 `json:"dead_letters"` // records that could not be converted to rows
	Missed      int64 `json:"missed"`       // offsets that were deleted before they were exported
	// Number of values and changes that did not fit the table's columns, and of offsets in its gaps. The count is stored
	// in the table, and persists until the table is repaired.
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
