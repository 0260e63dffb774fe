package image

import (
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

// States is a bit set of the topic states that forbid some operations. There is no state for a deleted topic, because
// topic lookups do not return one.
type States uint16

// The topic states. Their values are not persisted.
const (
	Attached States = 1 << iota // served from another cluster's bucket
	Linked                      // a link's copy that is not promoted
	Mirror                      // a Linked copy that follows the source's deletions of records, unlike an Archive
	Sealed                      // Linked, while the controller examines its logs
	Archive                     // its link keeps records that the source deletes; still applies after a promotion
	Erased                      // it has a link, and an erasure was requested for it; outlasts a promotion
	Held                        // under a legal hold
	Erasing                     // an erasure is running
	Registry                    // managed by the schema registry

	AllStates States = 1<<iota - 1
)

// Operation is an action on a topic that one of the topic's States can forbid.
type Operation uint8

// The operations. Their values are not persisted.
const (
	Produce Operation = iota
	Append            // append data records, including the broker's own
	JoinTransaction
	EndTransaction
	AddPartitions
	SetReplicationFactor
	DeleteTopic
	DeleteKeepingObjects // delete the topic with no undo, but leave its objects in the bucket
	DeleteRecords        // a client's DeleteRecords request
	RemoveRecords        // by retention, compaction, a running erasure or a deletion of records
	BringBack            // undo the deletion of a topic or of hidden records
	DropDeleted
	DropHidden
	ChangeTier // any tiered storage command from a partition's leader
	EmptyTier
	Erase

	// Changes of settings: see CheckSettings.
	OverrideSource
	UnsetHold // remove firn.hold instead of setting it to false
	DisableTiering
	DecodeKeys // decode record keys in the topic's exported table
	ChangeCleanupPolicy

	// Operations of a link.
	SetLink
	Adopt  // link an existing topic
	Resume // resume a stopped or promoted topic
	CopyAgain
	Truncate
	FollowTruncation // repeat a truncation of the source; also requires Truncate
	FollowDeletion   // repeat a deletion of records at the source

	operationCount
)

// rule forbids an operation in one state.
type rule struct {
	state  States
	reject func(TopicInfo) error
}

// rules lists the states that forbid each operation. The first matching rule determines the error. The state machine
// replays old commands with this table, so a change to a row that it uses requires a new feature level.
var rules = [operationCount][]rule{
	Produce: {
		attached(kafka.InvalidTopic),
		readOnlyCopy(Linked, kafka.NotEnoughReplicas), // all clients retry this error
		registry("write to", kafka.InvalidTopic),
	},
	Append:          {attached(kafka.InvalidTopic), readOnlyCopy(Linked, kafka.NotEnoughReplicas)},
	JoinTransaction: {readOnlyCopy(Linked, kafka.NotEnoughReplicas)},
	EndTransaction: {
		readOnlyCopy(Sealed, kafka.NotEnoughReplicas), // the topic may become writable again, so the coordinator must retry
		readOnlyCopy(Linked, policy),
	},
	AddPartitions:        {attached(policy), readOnlyCopy(Linked, policy), registry("add partitions to", policy)},
	SetReplicationFactor: {attached(policy)},
	DeleteTopic:          {attached(policy), sealed(), held(), registry("delete", policy)},
	DeleteKeepingObjects: {attached(policy), sealed(), held(), erasing("keep the objects of"), registry("delete", policy)},
	DeleteRecords:        {attached(policy), readOnlyCopy(Mirror, policy), held()},
	RemoveRecords:        {held()},
	BringBack:            {attached(policy)},
	DropDeleted:          {attached(policy)},
	DropHidden:           {attached(policy), held()},
	ChangeTier:           {attached(policy)},
	EmptyTier:            {held(), erasing("remove the remote segments of")},
	Erase:                {attached(policy), held()},

	OverrideSource:      {attached(policy)},
	UnsetHold:           {held()},
	DisableTiering:      {held(), erasing("disable tiered storage for"), registry("disable tiered storage for", policy)},
	DecodeKeys:          {erasing("add a table with decoded keys to")},
	ChangeCleanupPolicy: {registry("change the cleanup.policy of", policy)},

	SetLink: {named(Attached, "topic %q cannot be linked", kafka.InvalidRequest)},
	Adopt: {
		because(Attached, "a topic of that name is attached from another cluster"),
		because(Registry, "the schema registry of this cluster already has schemas"),
	},
	Resume: {because(Registry, "the schema registry of this cluster has written to it")},
	CopyAgain: {
		noNewCopy(Archive, "it keeps records that the source has deleted (--keep)"),
		noNewCopy(Erased, "erased records would return"),
		noNewCopy(Held, "it is under a legal hold"),
	},
	Truncate:         {because(Held, "the topic is under a legal hold"), because(Erased, "the topic has an erasure")},
	FollowTruncation: {because(Archive, "the link keeps them")},
	FollowDeletion:   {because(Archive, "the link keeps them"), held()},
}

const policy = kafka.PolicyViolation

func attached(code kafka.Errno) rule {
	return rule{Attached, func(topic TopicInfo) error {
		return fmt.Errorf("topic %q is read-only, because it is attached from cluster %s: send the request to that "+
			"cluster: %w", topic.Name, topic.Source.Hex(), code)
	}}
}

func readOnlyCopy(state States, code kafka.Errno) rule {
	return rule{state, func(topic TopicInfo) error {
		return fmt.Errorf("topic %q is a read-only copy until `firn link promote %s` opens it: %w", topic.Name,
			topic.Link.Name, code)
	}}
}

func sealed() rule {
	return rule{Sealed, func(topic TopicInfo) error {
		return fmt.Errorf("link %q is changing the state of topic %q: try again when that is done: %w",
			topic.Link.Name, topic.Name, policy)
	}}
}

func held() rule {
	return named(Held, "topic %q is under a legal hold, which only firn.hold=false ends", policy)
}

func erasing(action string) rule {
	return named(Erasing, "cannot "+action+" topic %q until its erasure is done: see `firn erase status`", policy)
}

func registry(action string, code kafka.Errno) rule {
	return rule{Registry, func(TopicInfo) error {
		return fmt.Errorf("cannot %s %s, because the cluster's schema registry manages it: use the registry's API, or "+
			"release the topic by setting %s=false on it: %w", action, settings.RegistryTopic, settings.RegistryManaged, code)
	}}
}

func noNewCopy(state States, reason string) rule {
	return named(state, "topic %q cannot be copied again, because "+reason, policy)
}

// named returns a rule whose error message is format, filled in with the topic's name.
func named(state States, format string, code kafka.Errno) rule {
	return rule{state, func(topic TopicInfo) error { return fmt.Errorf(format+": %w", topic.Name, code) }}
}

// because returns a rule whose error is only a reason, without a Kafka code. The caller adds it to its own message.
func because(state States, reason string) rule {
	return rule{state, func(TopicInfo) error { return errors.New(reason) }}
}
