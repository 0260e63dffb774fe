package view

// PathOverview is the path of the [Overview].
const PathOverview = "/api/v1/overview"

// Overview summarizes the cluster.
type Overview struct {
	ClusterID  string           `json:"cluster_id"`
	Topics     int              `json:"topics"`     // number of topics, without internal ones
	Partitions int              `json:"partitions"` // number of partitions in these topics
	Brokers    []OverviewBroker `json:"brokers"`
	StepMs     int64            `json:"step_ms"` // interval between traffic samples
	Traffic    []TrafficSample  `json:"traffic"` // samples of the last hour, oldest first
	Silent     []int32          `json:"silent"`  // brokers that did not respond
}

// OverviewBroker is a registered broker.
type OverviewBroker struct {
	ID         int32    `json:"id"`
	Rack       string   `json:"rack"`
	Listeners  []string `json:"listeners"`   // each as `NAME://HOST:PORT`
	Controller bool     `json:"controller"`  // whether the broker is the active controller
	Fenced     bool     `json:"fenced"`      // whether the broker is fenced, and so serves no clients
	Leaders    int      `json:"leaders"`     // number of partitions that it leads
	Replicas   int      `json:"replicas"`    // number of replicas that it hosts
	TotalBytes int64    `json:"total_bytes"` // total capacity of its log directories' disks
	FreeBytes  int64    `json:"free_bytes"`  // free space on these disks
}

// TrafficSample is the client traffic of all brokers in one interval. Each broker keeps its samples in memory, and
// loses them when it restarts.
type TrafficSample struct {
	At        int64   `json:"at"`         // end of the interval
	RecordsIn float64 `json:"records_in"` // records produced per second
	BytesIn   float64 `json:"bytes_in"`   // bytes produced per second
	BytesOut  float64 `json:"bytes_out"`  // bytes consumed per second
}
