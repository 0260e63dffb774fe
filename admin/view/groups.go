package view

// PathGroups is the path of the routes about consumer groups.
const PathGroups = "/api/v1/groups"

// Groups is a page of the groups that the caller may describe. A caller with Describe on the cluster gets all groups.
type Groups struct {
	Page   Page       `json:"page"`
	Groups []GroupRow `json:"groups"`
	Silent []int32    `json:"silent"` // brokers that did not respond
	// Number of further groups, named `firn-import-…`, that store the positions of imports and replays.
	Positions int `json:"positions"`
}

// GroupRow summarizes a group.
type GroupRow struct {
	Name    string `json:"name"`
	State   string `json:"state"`   // Kafka's group state, such as `Stable` or `Empty`
	Type    string `json:"type"`    // `classic`, `consumer`, `share` or `streams`
	Members int    `json:"members"` // -1 without Describe on the group
	// Number of topics with committed offsets, among those that the caller may describe; 0 without Describe on the group.
	Topics int `json:"topics"`
	// Total lag of the committed offsets, in the topics that the caller may describe. It is -1 without Describe on the
	// group, if a leader has not responded, or if the group has partitions but no committed offset.
	Lag        int64   `json:"lag,string"`
	LagSeconds float64 `json:"lag_seconds"` // age of the oldest unconsumed record; -1 if unknown
	// True if `lag_seconds` is only a lower bound, because that of a partition is one, or is unknown.
	AtLeast bool `json:"at_least"`
}

// Group describes a group, its members and its offsets.
type Group struct {
	Summary     GroupRow         `json:"summary"`
	Share       *ShareGroup      `json:"share,omitempty"` // only for a share group
	Coordinator int32            `json:"coordinator"`     // broker id
	Assignor    string           `json:"assignor"`
	Members     []GroupMember    `json:"members"`
	Partitions  []GroupPartition `json:"partitions"`
	Silent      []int32          `json:"silent"` // brokers that did not respond
	Actions     GroupActions     `json:"actions"`
	// True if the summary's `lag` is only a lower bound, because an assigned partition has records but no committed
	// offset.
	LagAtLeast bool `json:"lag_at_least"`
	// Streams is set for a streams group.
	Streams *StreamsGroup `json:"streams,omitempty"`
}

// GroupActions lists the operations that the caller can perform on a group.
type GroupActions struct {
	Reset         Action `json:"reset"`
	DeleteOffsets Action `json:"delete_offsets"`
	Delete        Action `json:"delete"`
}

// GroupMember is a member of a group.
type GroupMember struct {
	ID         string `json:"id"`
	InstanceID string `json:"instance_id"` // set for a static member
	ClientID   string `json:"client_id"`
	Host       string `json:"host"`
	Partitions int    `json:"partitions"` // number of assigned partitions
}

// GroupPartition is the position of a group in a partition.
type GroupPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed,string"` // committed offset; -1 if there is none
	Start     int64  `json:"start,string"`     // log start offset
	End       int64  `json:"end,string"`       // high watermark
	// In offsets: an upper bound on the number of unconsumed records; -1 if unknown.
	Lag        int64   `json:"lag,string"`
	LagSeconds float64 `json:"lag_seconds"` // age of the first unconsumed record, by its timestamp
	// True if `lag_seconds` is only a lower bound, because the first unconsumed record is no longer on local disk.
	AtLeast bool   `json:"at_least"`
	Member  string `json:"member"` // id of the assigned member; empty if there is none
}

// ResetPlan is the preview of an offset reset.
type ResetPlan struct {
	Partitions []PlannedOffset `json:"partitions"`
	Reset      Action          `json:"reset"` // whether the plan can be applied now
}

// PlannedOffset is the planned reset of one partition.
type PlannedOffset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed,string"` // current committed offset; -1 if there is none
	Offset    int64  `json:"offset,string"`    // new offset
	Lag       int64  `json:"lag,string"`       // lag after the reset
	Note      string `json:"note"`             // why the offset differs from the requested one
}

// Reset is a request to apply a [ResetPlan]. It commits exactly the planned offsets, and changes nothing if the group's
// committed offsets differ from those in the plan.
type Reset struct {
	Partitions []PlannedOffset `json:"partitions"`
}
