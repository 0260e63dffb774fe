package view

// ShareGroup contains the details of a share group. In the enclosing [Group], each committed offset is the partition's
// first unfinished offset.
type ShareGroup struct {
	Partitions []SharePartition `json:"partitions"` // in the order of the group's partitions
	// Number of records that each member has acquired, in the order of the group's members.
	Held []int `json:"held"`
}

// SharePartition describes the records in progress in one partition of a share group.
type SharePartition struct {
	Members    int `json:"members"`    // number of assigned members
	Held       int `json:"held"`       // number of acquired records
	Deliveries int `json:"deliveries"` // delivery count of the oldest unfinished record
}
