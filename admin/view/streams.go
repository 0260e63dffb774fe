package view

// StreamsGroup contains the status and the tasks of a streams group.
type StreamsGroup struct {
	// Conditions that hold the group up, such as missing topics, a delayed assignment or a requested shutdown.
	Status  []string        `json:"status"`
	Threads []StreamsThread `json:"threads"`
}

// StreamsThread is a member of a streams group. Its tasks are named `SUBTOPOLOGY_PARTITION`.
type StreamsThread struct {
	Member   string   `json:"member"`   // member id
	Process  string   `json:"process"`  // id of the application instance
	Endpoint string   `json:"endpoint"` // its `application.server`; empty if it has none
	Active   []string `json:"active"`
	Standby  []string `json:"standby"`
}
