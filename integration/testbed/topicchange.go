package testbed

import (
	"fmt"
)

// TopicChange is an operation on a topic. Each is rejected in some states, so its outcome reveals earlier operations.
type TopicChange struct {
	Topic string
	Kind  TopicChangeKind
	// Partitions is the new partition count, and Value the new value of retention.bytes.
	Partitions int
	Value      string
}

// TopicChangeKind selects the operation of a TopicChange.
type TopicChangeKind int

// The kinds of TopicChange.
const (
	CreateTopic TopicChangeKind = iota
	DeleteTopic
	GrowTopic
	AlterTopic
	ReadTopic // returns TopicOutcome.State
)

func (c TopicChange) String() string {
	switch c.Kind {
	case CreateTopic:
		return fmt.Sprintf("create %s with %d partitions", c.Topic, c.Partitions)
	case DeleteTopic:
		return "delete " + c.Topic
	case GrowTopic:
		return fmt.Sprintf("give %s %d partitions", c.Topic, c.Partitions)
	case AlterTopic:
		return fmt.Sprintf("alter %s to %s", c.Topic, c.Value)
	default:
		return "read " + c.Topic
	}
}

// TopicState is a topic as clients see it. The zero value means that it does not exist.
type TopicState struct {
	Partitions int
	Value      string // of the setting
}

func (s TopicState) String() string {
	if s.Partitions == 0 {
		return "no topic"
	}
	return fmt.Sprintf("%d partitions, %q", s.Partitions, s.Value)
}

// TopicOutcome is the response to a TopicChange.
type TopicOutcome struct {
	Err   error // nil, a rejection that follows from the state, or ErrUnchanged
	State TopicState
	// Unknown means that the change may have been made, may be made later, or never.
	Unknown bool
}

// ErrUnchanged stands for rejections that reveal nothing about the topic.
var ErrUnchanged = fmt.Errorf("the change was not made")

func (o TopicOutcome) String() string {
	switch {
	case o.Unknown:
		return "nobody knows"
	case o.Err != nil:
		return o.Err.Error()
	case o.State != TopicState{}:
		return o.State.String()
	default:
		return "done"
	}
}
