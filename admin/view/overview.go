package view

// PathOverview answers with an Overview.
const PathOverview = "/api/v1/overview"

// Overview is the cluster at a glance.
type Overview struct {
	ClusterID  string           `json:"cluster_id"` // as Kafka's tools print it
	Topics     int              `json:"topics"`     // without internal ones
	Partitions int              `json:"partitions"` // of these
	Brokers    []OverviewBroker `json:"brokers"`
	StepMs     int64            `json:"step_ms"` // between two samples
	Traffic    []TrafficSample  `json:"traffic"`
	Silent     []int32          `json:"silent"` // brokers that have not answered, whose part is missing
}

// OverviewBroker is a registered broker.
type OverviewBroker struct {
	ID         int32    `json:"id"`
	Rack       string   `json:"rack"`
	Listeners  []string `json:"listeners"`   // `NAME://HOST:PORT`
	Controller bool     `json:"controller"`  // it leads the metadata quorum
	Fenced     bool     `json:"fenced"`      // it does not serve
	Leaders    int      `json:"leaders"`     // partitions that it leads
	Replicas   int      `json:"replicas"`    // partitions of which it has a replica
	TotalBytes int64    `json:"total_bytes"` // of the disks of its log directories, added up
	FreeBytes  int64    `json:"free_bytes"`  // of these
}

// TrafficSample is what clients did, on all brokers, in one step. Samples cover the last hour, the oldest first.
type TrafficSample struct {
	At        int64   `json:"at"`         // end of the step; the last hour, the oldest first
	RecordsIn float64 `json:"records_in"` // produced, a second
	BytesIn   float64 `json:"bytes_in"`   // produced, a second
	BytesOut  float64 `json:"bytes_out"`  // consumed, a second
}
