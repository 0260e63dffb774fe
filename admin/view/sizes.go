package view

// PathSizes is the path of the [TopicSizes].
const PathSizes = "/api/v1/sizes"

// TopicSizes lists all topics that the caller may describe, including internal ones, by name.
type TopicSizes struct {
	Topics []TopicSize `json:"topics"`
}

// TopicSize is the size, time span and tiering of a topic.
type TopicSize struct {
	Name string `json:"name"`
	// `on`, `off`, `paused` with `remote.log.copy.disable`, or `attached` from another cluster's bucket.
	Tiering     string `json:"tiering"`
	LocalBytes  int64  `json:"local_bytes"`  // size on the leaders' disks; -1 if a partition's leader did not report
	RemoteBytes int64  `json:"remote_bytes"` // size in the bucket
	// Lower bound on the timestamp of the first record; -1 if there is none, or if `local_bytes` is -1.
	Oldest int64 `json:"oldest"`
	Newest int64 `json:"newest"` // timestamp of the newest record, or -1 likewise
}
