package view

// PathTopics is the path of the routes about topics.
const PathTopics = "/api/v1/topics"

// Topics is a page of the topics that the caller may describe.
type Topics struct {
	Page     Page       `json:"page"`
	Topics   []TopicRow `json:"topics"`
	Internal int        `json:"internal"` // number of internal topics that match the search, listed or not
	Silent   []int32    `json:"silent"`   // brokers that did not respond
	Create   Action     `json:"create"`   // whether the caller may create at least some topics
}

// TopicRow summarizes a topic. Sums over partitions are -1 unless every leader has responded.
type TopicRow struct {
	Name       string `json:"name"`
	Internal   bool   `json:"internal"`
	Partitions int    `json:"partitions"`
	Offline    int    `json:"offline"`   // number of partitions without a leader
	Replicas   int    `json:"replicas"`  // replication factor of the first partition
	Tiered     bool   `json:"tiered"`    // whether the topic uses tiered storage
	Compacted  bool   `json:"compacted"` // whether `cleanup.policy` includes `compact`
	// End offsets minus start offsets: an upper bound on the number of records, because compaction leaves gaps.
	Offsets     int64      `json:"offsets,string"`
	Rate        float64    `json:"rate"`         // records produced per second in the last 10 s
	LocalBytes  int64      `json:"local_bytes"`  // size on the leaders' disks
	RemoteBytes int64      `json:"remote_bytes"` // size in the bucket
	GroupCount  int        `json:"group_count"`  // number of groups with committed offsets in it
	Groups      []GroupLag `json:"groups"`       // the three groups with the highest lag

	Attached bool `json:"attached,omitempty"` // whether the topic is served from another cluster's bucket
	// Name of the link that copies the topic; omitted once the topic is promoted.
	Link string `json:"link,omitempty"`
}

// GroupLag is the lag of a group in one topic.
type GroupLag struct {
	Group string `json:"group"`
	Lag   int64  `json:"lag,string"` // in offsets
}

// NewTopic is a request to create a topic.
type NewTopic struct {
	Name       string            `json:"name"`
	Partitions int32             `json:"partitions,omitempty"` // 0 is the broker's default
	Replicas   int16             `json:"replicas,omitempty"`   // replication factor; 0 is the broker's default
	Settings   map[string]string `json:"settings,omitempty"`   // values by setting name
}

// Topic describes a topic and its partitions.
type Topic struct {
	Summary    TopicRow         `json:"summary"`
	TopicID    string           `json:"topic_id"`
	Oldest     int64            `json:"oldest"` // lower bound on the timestamp of the first record; -1 if there is none
	Newest     int64            `json:"newest"` // timestamp of the newest record
	Partitions []TopicPartition `json:"partitions"`
	Silent     []int32          `json:"silent"` // brokers that did not respond
	Actions    TopicActions     `json:"actions"`
	// The status of the topic's Iceberg table; only with `firn.export.table`.
	Table *TopicTable `json:"table,omitempty"`

	// The cluster and topic that it is served from; only for an attached topic.
	Source *TopicSource `json:"source,omitempty"`
}

// TopicActions lists the operations that the caller can perform on a topic.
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

// TopicPartition describes a partition, as reported by its leader.
type TopicPartition struct {
	Partition   int32   `json:"partition"`
	Leader      int32   `json:"leader"`             // -1 if it has no leader
	Replicas    []int32 `json:"replicas"`           // broker ids
	ISR         []int32 `json:"isr"`                // in-sync replicas
	Start       int64   `json:"start,string"`       // log start offset
	LocalStart  int64   `json:"local_start,string"` // first offset on the leader's disk
	End         int64   `json:"end,string"`         // high watermark
	LocalBytes  int64   `json:"local_bytes"`        // size on the leader's disk
	RemoteBytes int64   `json:"remote_bytes"`       // size in the bucket
}

// TopicGroups is a page of the groups that have committed offsets in a topic, by default highest lag first.
type TopicGroups struct {
	Page   Page       `json:"page"`
	Groups []GroupRow `json:"groups"` // the lag counts only this topic
	Silent []int32    `json:"silent"` // brokers that did not respond
}

// TopicSettings lists all settings of a topic: first its overrides, then the rest by name.
type TopicSettings struct {
	Settings []Setting `json:"settings"`
	Alter    Action    `json:"alter"`
}

// Setting is one setting of a topic.
type Setting struct {
	Name    string `json:"name"`
	Value   string `json:"value"`
	Origin  string `json:"origin"`  // `topic`, `broker`, `cluster`, `file` or `default`
	Default string `json:"default"` // the value that applies without a topic override
	Type    string `json:"type"`    // Kafka's type, such as `long` or `list`
	Help    string `json:"help"`
}

// SettingsChange changes the settings of a topic atomically.
type SettingsChange struct {
	Set   map[string]string `json:"set,omitempty"`   // values by setting name
	Reset []string          `json:"reset,omitempty"` // settings to reset to their defaults
}

// SettingsPreview says what a [SettingsChange] would do, like `firn topic alter --dry-run`.
type SettingsPreview struct {
	Change   SettingsChange `json:"change"`   // the change, with units converted to plain numbers
	Removes  bool           `json:"removes"`  // whether it would remove records, or that could not be ruled out
	Warnings []string       `json:"warnings"` // what it would remove, and which settings would have no effect
}

// TopicACLs lists the ACLs that apply to a topic.
type TopicACLs struct {
	Authorizer bool       `json:"authorizer"` // whether ACLs are enforced
	ACLs       []TopicACL `json:"acls"`
	Otherwise  string     `json:"otherwise"` // a sentence that explains the access of principals without a matching ACL
}

// TopicACL is an ACL and the reason why it applies to a topic.
type TopicACL struct {
	ACL ACL    `json:"acl"`
	Why string `json:"why"` // whether it matches by name, by prefix or by `*`
}

// TopicLoss describes what deleting a topic would affect.
type TopicLoss struct {
	Summary TopicRow `json:"summary"`
	Readers []string `json:"readers"` // groups that have members, and committed offsets in the topic
	Silent  []int32  `json:"silent"`  // brokers that did not respond
	Undo    bool     `json:"undo"`    // whether the deletion could be undone
}

// MorePartitions is a request to add partitions to a topic.
type MorePartitions struct {
	Total int32 `json:"total"` // the new partition count
}
