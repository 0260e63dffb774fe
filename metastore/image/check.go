package image

import (
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

// Check rejects an operation that the state of a topic forbids.
func (i *Image) Check(topic TopicInfo, op Operation) error { return i.States(topic).Check(topic, op) }

// Forbids reports whether Check would reject an operation.
func (i *Image) Forbids(topic TopicInfo, op Operation) bool { return i.States(topic).Forbid(op) }

// States returns the set of states, such as Attached or Held, that restrict the operations on a topic.
func (i *Image) States(topic TopicInfo) States {
	return topic.Link.States() | Attached.If(topic.Attached()) | Held.If(settings.IsHeld(topic.Configs)) |
		Erasing.If(i.Erasing(topic.ID)) | Registry.If(settings.IsRegistryManaged(topic.Configs))
}

// States returns the topic states that result from the link. l may be nil.
func (l *TopicLink) States() States {
	if l == nil {
		return 0
	}
	linked := l.State != LinkOpen
	return Linked.If(linked) | Mirror.If(linked && !l.Keep) | Sealed.If(l.State == LinkSealed) | Archive.If(l.Keep) |
		Erased.If(l.Erased)
}

// If returns s if condition is true, and otherwise the empty set.
func (s States) If(condition bool) States {
	if condition {
		return s
	}
	return 0
}

// Forbid reports whether one of the states forbids an operation.
func (s States) Forbid(op Operation) bool { return s.firstRule(op) != nil }

// Check rejects an operation that one of the states forbids. The topic is only used for the error message.
func (s States) Check(topic TopicInfo, op Operation) error {
	if r := s.firstRule(op); r != nil {
		return r.reject(topic)
	}
	return nil
}

func (s States) firstRule(op Operation) *rule {
	for i := range rules[op] {
		if r := &rules[op][i]; s&r.state != 0 {
			return r
		}
	}
	return nil
}

// CheckOnly is like Check, but ignores the topic's states that are not in enforced.
func (i *Image) CheckOnly(enforced States, topic TopicInfo, op Operation) error {
	return (i.States(topic) & enforced).Check(topic, op)
}

// CheckSettings checks whether a topic's settings may be changed to after. It fails if the change implies an operation
// that one of the topic's states in enforced forbids. Except for UnsetHold, it uses the states after the change, so
// that one change can both end a state and do what that state forbade.
func (i *Image) CheckSettings(enforced States, topic TopicInfo, after map[string]string) error {
	before, changed := topic.Configs, topic
	changed.Configs = after
	states := i.States(changed) & enforced
	_, setsHold := after[settings.Hold]
	overrides := !maps.Equal(settings.WithReplicaOwned(before, after), after)
	compacts := slices.Equal(settings.ParseList(after["cleanup.policy"]), []string{"compact"})
	untiered := !settings.IsTiered(after)
	disables := untiered && settings.IsTiered(before)
	// The checks are ordered by state, so that errors have the same precedence as in Check.
	for _, check := range []struct {
		states States
		op     Operation
	}{
		{states.If(overrides), OverrideSource},
		{i.States(topic) & enforced.If(!setsHold), UnsetHold},
		{(states & Held).If(disables), DisableTiering},
		{states.If(settings.DecodesOtherKeys(before, after)), DecodeKeys},
		{(states & Erasing).If(untiered), DisableTiering},
		{states.If(!compacts), ChangeCleanupPolicy},
		{states.If(disables), DisableTiering},
	} {
		if err := check.states.Check(topic, check.op); err != nil {
			return err
		}
	}
	return nil
}

// CheckErasable returns an error unless records can be erased from a topic: it must be tiered, not internal, and in no
// state that forbids Erase.
func (i *Image) CheckErasable(topic TopicInfo) error {
	if !topic.Attached() && (kafka.IsInternalTopic(topic.Name) || topic.Name == settings.RegistryTopic) {
		return fmt.Errorf("cannot erase records from the internal topic %q: %w", topic.Name, policy)
	}
	if err := i.Check(topic, Erase); err != nil || settings.IsTiered(topic.Configs) {
		return err
	}
	return fmt.Errorf("erasure requires tiered storage: set remote.storage.enable=true on topic %q: %w", topic.Name,
		policy)
}
