package view

// PathTopics answers GET with Topics: ?sort= is name, partitions, rate, local_bytes, remote_bytes or lag, and
// ?internal=true lists the internal ones too. POST takes a NewTopic. Below PathTopics + "/{topic}":
//
//	GET                  Topic
//	DELETE ?confirm=NAME Done
//	GET /groups          TopicGroups
//	GET /settings        TopicSettings; PATCH takes a SettingsChange and answers the same
//	GET /acls            TopicACLs
//	GET /loss            TopicLoss
//	POST /partitions     takes MorePartitions; Done
const PathTopics = "/api/v1/topics"

// Topics is a page of the topics that the caller may see.
type Topics struct {
	Page     Page       `json:"page"`
	Topics   []TopicRow `json:"topics"`
	Internal int        `json:"internal"` // internal topics that fit the search, listed or not
	Silent   []int32    `json:"silent"`   // brokers that have not answered, whose part is missing
	Create   Action     `json:"create"`   // some topic
}

// TopicRow is a topic in a list.
type TopicRow struct {
	Name        string     `json:"name"`
	Internal    bool       `json:"internal"`
	Partitions  int        `json:"partitions"`
	Offline     int        `json:"offline"`        // partitions that nobody leads
	Replicas    int        `json:"replicas"`       // of its first partition
	Tiered      bool       `json:"tiered"`         // its history goes to the bucket
	Compacted   bool       `json:"compacted"`      // `cleanup.policy` has `compact`
	Offsets     int64      `json:"offsets,string"` // from start to end: at most so many records, as compaction leaves gaps
	Rate        float64    `json:"rate"`           // records a second that were produced in the last 10 s
	LocalBytes  int64      `json:"local_bytes"`    // on the leaders' disks
	RemoteBytes int64      `json:"remote_bytes"`   // in the bucket
	GroupCount  int        `json:"group_count"`    // groups that have committed an offset in it
	Groups      []GroupLag `json:"groups"`         // the three with the highest lag
}

// GroupLag is how far a group is behind in a topic.
type GroupLag struct {
	Group string `json:"group"`
	Lag   int64  `json:"lag,string"` // in offsets
}

// NewTopic asks for a topic.
type NewTopic struct {
	Name       string            `json:"name"`
	Partitions int32             `json:"partitions,omitempty"` // 0: the broker's default
	Replicas   int16             `json:"replicas,omitempty"`   // 0: the broker's default
	Settings   map[string]string `json:"settings,omitempty"`   // by name
}

// Topic is one topic with its partitions.
type Topic struct {
	Summary    TopicRow         `json:"summary"`
	TopicID    string           `json:"topic_id"`
	Oldest     int64            `json:"oldest"` // timestamp of its first record; −1 if there is none
	Newest     int64            `json:"newest"` // of its newest one
	Partitions []TopicPartition `json:"partitions"`
	Silent     []int32          `json:"silent"` // brokers that have not answered
	Actions    TopicActions     `json:"actions"`
}

// TopicActions are what the caller may do with a topic.
type TopicActions struct {
	Read          Action `json:"read"`
	Produce       Action `json:"produce"`
	SeeSettings   Action `json:"see_settings"`
	AlterSettings Action `json:"alter_settings"`
	SeeACLs       Action `json:"see_acls"`
	AddPartitions Action `json:"add_partitions"`
	Compact       Action `json:"compact"`
	Delete        Action `json:"delete"`
}

// TopicPartition is a partition as its leader has it.
type TopicPartition struct {
	Partition   int32   `json:"partition"`
	Leader      int32   `json:"leader"`             // −1: nobody leads
	Replicas    []int32 `json:"replicas"`           // brokers
	ISR         []int32 `json:"isr"`                // those that are in sync
	Start       int64   `json:"start,string"`       // log start offset
	LocalStart  int64   `json:"local_start,string"` // first offset on the leader's disk
	End         int64   `json:"end,string"`         // high watermark
	LocalBytes  int64   `json:"local_bytes"`        // on the leader's disk
	RemoteBytes int64   `json:"remote_bytes"`       // in the bucket
}

// TopicGroups are the groups that have committed offsets in a topic, the highest lag first. Lags are of this topic.
type TopicGroups struct {
	Page   Page       `json:"page"`
	Groups []GroupRow `json:"groups"`
	Silent []int32    `json:"silent"` // brokers that have not answered
}

// TopicSettings are all settings of a topic: its own first, then by name.
type TopicSettings struct {
	Settings []Setting `json:"settings"`
	Alter    Action    `json:"alter"`
}

// Setting is one setting of a topic.
type Setting struct {
	Name    string `json:"name"`
	Value   string `json:"value"`
	Origin  string `json:"origin"`  // `topic`, `broker`, `cluster`, `file` or `default`
	Default string `json:"default"` // what holds if the topic has no value of its own
	Type    string `json:"type"`    // Kafka's, such as `long` or `list`
	Help    string `json:"help"`
}

// SettingsChange changes settings of a topic, all or none.
type SettingsChange struct {
	Set   map[string]string `json:"set,omitempty"`   // values by name
	Reset []string          `json:"reset,omitempty"` // names that go back to their default
}

// TopicACLs are the ACLs that touch a topic.
type TopicACLs struct {
	Authorizer bool       `json:"authorizer"` // ACLs are in force
	ACLs       []TopicACL `json:"acls"`
	Otherwise  string     `json:"otherwise"` // what holds for those whom no ACL names, as a sentence
}

// TopicACL is an ACL with the reason why it touches a topic.
type TopicACL struct {
	ACL ACL    `json:"acl"`
	Why string `json:"why"` // by its name, a prefix or `*`
}

// TopicLoss is what deleting a topic would lose.
type TopicLoss struct {
	Summary TopicRow `json:"summary"`
	Readers []string `json:"readers"` // groups with members that have committed offsets in it
	Silent  []int32  `json:"silent"`  // brokers that have not answered: there may be more
}

// MorePartitions adds partitions to a topic.
type MorePartitions struct {
	Total int32 `json:"total"` // partitions that it has afterwards
}
