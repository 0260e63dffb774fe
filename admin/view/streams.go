package view

// StreamsGroup contains the status and the tasks of a streams group.
type StreamsGroup struct {
	Status  []string        `json:"status"` // why the group does not run its tasks; empty if it does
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
