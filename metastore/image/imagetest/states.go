package imagetest

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// State is a named condition that a test can put a topic in, such as a legal hold.
type State struct {
	Name  string
	kind  string // states of one kind exclude each other
	enter func(*image.Image, *image.Topic) *image.Image
}

// States returns all states that a test can put a topic in. They include pseudo-states for the replay of old Raft
// entries, which set the feature level to one that introduced a rule, or to the level just below.
func States() []State {
	link := func(name, kind string, change func(*image.TopicLink)) State {
		return State{name, kind, func(img *image.Image, topic *image.Topic) *image.Image {
			if topic.Link == nil {
				topic.Link = &image.TopicLink{Name: "l", State: image.LinkCopying}
			}
			change(topic.Link)
			return img
		}}
	}
	linked := func(name string, state image.LinkState) State {
		return link(name, "link", func(l *image.TopicLink) { l.State = state })
	}
	setting := func(name, key, value string) State {
		return State{name, key, func(img *image.Image, topic *image.Topic) *image.Image {
			topic.Configs[key] = value
			return img
		}}
	}
	level := func(level int16) State {
		return State{fmt.Sprint("level", level), "level", func(img *image.Image, _ *image.Topic) *image.Image {
			return img.WithFeatureLevel(command.Feature, level)
		}}
	}
	return []State{
		{"deleted", "deleted", func(img *image.Image, topic *image.Topic) *image.Image {
			return img.WithDeleted(&image.DeletedTopic{Topic: topic, Uploads: make([]image.LastUpload, 1), Kept: true})
		}},
		{"attached", "attached", func(img *image.Image, topic *image.Topic) *image.Image {
			topic.Source = kafka.UUID{2}
			return img
		}},
		linked("copying", image.LinkCopying), linked("paused", image.LinkPaused), linked("stopped", image.LinkStopped),
		linked("sealed", image.LinkSealed), linked("ending", image.LinkEnding), linked("promoted", image.LinkOpen),
		link("keep", "keep", func(l *image.TopicLink) { l.Keep = true }),
		link("erased", "erased", func(l *image.TopicLink) { l.Erased = true }),
		setting("held", settings.Hold, "true"),
		{"erasing", "erasing", func(img *image.Image, topic *image.Topic) *image.Image {
			return img.WithErasure(&image.Erasure{TopicID: topic.ID, Partitions: make([]image.ErasedPartition, 1)})
		}},
		{"registry", "registry", func(img *image.Image, topic *image.Topic) *image.Image {
			topic.Configs[settings.RegistryManaged], topic.Configs["cleanup.policy"] = "true", "compact"
			return img
		}},
		setting("untiered", "remote.storage.enable", "false"),
		setting("invalid-setting", "segment.ms", "never"),
		level(2), level(3), level(4), level(5),
	}
}

// In returns an image with the link "l" and the tiered topic "t" in the given states. The topic's id is {1}, and broker
// 1 leads its only partition in epoch 0.
func In(states ...State) *image.Image {
	one := []kafka.BrokerID{1}
	topic := &image.Topic{
		ID: kafka.TopicID{1}, Name: "t", Configs: map[string]string{"remote.storage.enable": "true"},
		Partitions: []*image.Partition{{Leader: 1, Replicas: one, ISR: one, Tier: &image.TierState{Segments: 1}}},
	}
	img := image.Empty().WithFeatureLevel(command.Feature, feature.Lowest).WithBroker(&image.Broker{ID: 1}).
		WithLink(&image.Link{Name: "l"})
	for _, state := range states {
		img = state.enter(img, topic)
	}
	if _, deleted := img.Deleted(topic.ID); deleted {
		return img
	}
	return img.WithTopic(topic)
}

// Operations maps names to the operations under test. Each runs against an image from In, and returns its rejection or
// nil.
type Operations map[string]func(*image.Image) error

// Report returns a text that lists the result of each operation for an ordinary topic, and for each state that changes
// the result. A pair of states is listed only if its result is unexpected. The expected result is that of the first
// state alone or, if that state has no effect, that of the second.
func (all Operations) Report() string {
	var out strings.Builder
	for _, name := range slices.Sorted(maps.Keys(all)) {
		try := func(states ...State) string { return resultOf(all[name](In(states...))) }
		ordinary, states, listed := try(), States(), map[string][]string{}
		alone := make([]string, len(states))
		for i, state := range states {
			if alone[i] = try(state); alone[i] != ordinary {
				listed[alone[i]] = append(listed[alone[i]], state.Name)
			}
		}
		for j, second := range states {
			for i, first := range states[:j] {
				implied := alone[i]
				if implied == ordinary {
					implied = alone[j]
				}
				if first.kind == second.kind {
					continue
				}
				if result := try(first, second); result != implied {
					listed[result] = append(listed[result], first.Name+"+"+second.Name)
				}
			}
		}
		fmt.Fprintf(&out, "%s: %s\n", name, ordinary)
		for _, result := range slices.Sorted(maps.Keys(listed)) {
			fmt.Fprintf(&out, "  %s: %s\n", strings.Join(listed[result], " "), result)
		}
	}
	return out.String()
}

func resultOf(err error) string {
	if err == nil {
		return "ok"
	}
	code := kafka.CodeOf(err)
	if code == kafka.UnknownServerError {
		return err.Error()
	}
	return strings.TrimRight(code.Name()+" "+strings.Replace(err.Error(), code.Error(), "", 1), ": ")
}
