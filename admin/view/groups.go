package view

// PathGroups answers GET with Groups: ?sort= is name, state, members or lag. Below PathGroups + "/{group}", whose name
// is escaped as a part of a path:
//
//	GET                                    Group
//	DELETE ?confirm=NAME                   Done
//	GET /reset?to=…[&topic=T[:P,…]]…       ResetPlan; in place of to: shift=N or group=OTHER
//	POST /reset                            takes a Reset, which is what a plan has shown; Done
//	DELETE /offsets?topic=T[:P,…]…         Done
const PathGroups = "/api/v1/groups"

// Groups is a page of the groups that the caller may see.
type Groups struct {
	Page   Page       `json:"page"`
	Groups []GroupRow `json:"groups"`
	Silent []int32    `json:"silent"` // brokers that have not answered, whose part is missing
}

// GroupRow is a group in a list.
type GroupRow struct {
	Name       string  `json:"name"`
	State      string  `json:"state"` // Kafka's, such as `Stable` or `Empty`
	Type       string  `json:"type"`  // `classic` or `consumer`
	Members    int     `json:"members"`
	Topics     int     `json:"topics"`      // in which it has committed offsets
	Lag        int64   `json:"lag,string"`  // in offsets; −1 without Describe on the group
	LagSeconds float64 `json:"lag_seconds"` // age of the oldest record that it has to read
}

// Group is one group.
type Group struct {
	Summary     GroupRow         `json:"summary"`
	Coordinator int32            `json:"coordinator"` // a broker
	Assignor    string           `json:"assignor"`
	Members     []GroupMember    `json:"members"`
	Partitions  []GroupPartition `json:"partitions"`
	Silent      []int32          `json:"silent"` // brokers that have not answered
	Actions     GroupActions     `json:"actions"`
}

// GroupActions are what the caller may do with a group.
type GroupActions struct {
	Reset         Action `json:"reset"`
	DeleteOffsets Action `json:"delete_offsets"`
	Delete        Action `json:"delete"`
}

// GroupMember is a member of a group.
type GroupMember struct {
	ID         string `json:"id"`
	InstanceID string `json:"instance_id"` // of a static member
	ClientID   string `json:"client_id"`
	Host       string `json:"host"`
	Partitions int    `json:"partitions"` // how many are assigned to it
}

// GroupPartition is where a group stands in a partition.
type GroupPartition struct {
	Topic      string  `json:"topic"`
	Partition  int32   `json:"partition"`
	Committed  int64   `json:"committed,string"` // −1: nothing
	Start      int64   `json:"start,string"`     // log start offset
	End        int64   `json:"end,string"`       // high watermark
	Lag        int64   `json:"lag,string"`       // in offsets: at most so many records
	LagSeconds float64 `json:"lag_seconds"`      // age of the first record to read, by its timestamp
	AtLeast    bool    `json:"at_least"`         // that record is in the bucket only, and may be older
	Member     string  `json:"member"`           // id of the one that it is assigned to; empty if none
}

// ResetPlan is where a group would go.
type ResetPlan struct {
	Partitions []PlannedOffset `json:"partitions"`
	Reset      Action          `json:"reset"` // whether it can be carried out at the moment
}

// PlannedOffset is where a group would go in a partition.
type PlannedOffset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed,string"` // where it stands; −1: nowhere
	Offset    int64  `json:"offset,string"`    // where it goes on
	Lag       int64  `json:"lag,string"`       // from there
	Note      string `json:"note"`             // why the offset is not the one that was asked for
}

// Reset carries out a plan. It is refused if the group does not stand where the plan has seen it.
type Reset struct {
	Partitions []PlannedOffset `json:"partitions"`
}
