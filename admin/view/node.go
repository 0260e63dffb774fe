package view

// The paths of the [NodeInfo] and the [NodeProfiles] of the node that responds.
const (
	PathNode         = "/api/v1/node"
	PathNodeProfiles = PathNode + "/profiles"
)

// NodeInfo describes the node that responds.
type NodeInfo struct {
	ID        int32  `json:"id"`
	ClusterID string `json:"cluster_id"`
	Version   string `json:"version"`  // version of the binary
	Revision  string `json:"revision"` // commit from which the binary was built, if known
	Go        string `json:"go"`       // version of Go
	Platform  string `json:"platform"` // such as `linux/amd64`
	CPUs      int    `json:"cpus"`     // number of CPUs that the process uses at a time
	// The node's settings; empty without DescribeConfigs on the cluster, and on a read-only listener.
	Settings []NodeSetting `json:"settings"`
}

// NodeSetting is one setting of a node.
type NodeSetting struct {
	Name   string  `json:"name"`
	Value  *string `json:"value"`  // null for a secret, or if there is no value
	Source string  `json:"source"` // Kafka's config source, such as `STATIC_BROKER_CONFIG`
}

// NodeProfiles holds profiles of the Go runtime. They consist of stack traces and counts, without any memory contents.
type NodeProfiles struct {
	Goroutines string `json:"goroutines"` // the stacks of all goroutines, as text
	Heap       string `json:"heap"`       // the heap profile for `go tool pprof`, in base64
}
