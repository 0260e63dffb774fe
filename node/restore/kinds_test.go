package restore

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	plan "github.com/firnlog/firn/tiering/restore"
)

// fieldsOf lists the exported fields of a struct, and those of the structs in it. Groups hold several kinds too.
func fieldsOf(of reflect.Type, prefix string) (names []string) {
	for field := range of.Fields() {
		switch {
		case !field.IsExported():
		case field.Type.Kind() == reflect.Struct:
			names = append(names, fieldsOf(field.Type, prefix+field.Name+".")...)
		case field.Type == reflect.TypeFor[[]checkpoint.Group]():
			names = append(names, fieldsOf(field.Type.Elem(), prefix+field.Name+".")...)
		default:
			names = append(names, prefix+field.Name)
		}
	}
	return names
}

func TestEveryFieldOfACheckpointHasARow(t *testing.T) {
	fields, covered := fieldsOf(reflect.TypeFor[checkpoint.Checkpoint](), ""), map[string]bool{}
	for _, row := range kinds() {
		ways := []bool{row.shared != nil, row.recover != nil, row.unused != ""}
		if len(slices.DeleteFunc(ways, func(set bool) bool { return !set })) != 1 || (row.shared != nil) != (row.step != 0) {
			t.Errorf("row %q needs one of shared with a step, recover and unused", row.name)
		}
		for _, field := range row.fields {
			covered[field] = true
			if !slices.Contains(fields, field) {
				t.Errorf("row %q names %s, which a checkpoint does not have", row.name, field)
			}
		}
	}
	for _, field := range fields {
		if !covered[field] {
			t.Errorf("%s has no row in kinds: decide what a restore and a recovery do with it", field)
		}
	}
}

// recording returns a target that only collects its commands.
func recording(img *image.Image, from *plan.Plan, commands *[]command.Command) *target {
	return &target{
		from: from, image: func() *image.Image { return img },
		propose: func(cmd command.Command) error { *commands = append(*commands, cmd); return nil },
	}
}

func TestLinksArePausedAlsoIfTheyExist(t *testing.T) {
	for _, replaces := range []bool{false, true} {
		img := image.Empty().WithLink(&image.Link{Name: "kept", Revision: 7}).WithLink(&image.Link{Name: "other"})
		var commands []command.Command
		to := recording(img, &plan.Plan{Links: []*image.Link{{Name: "kept", Revision: 99}}}, &commands)
		to.replaces = replaces
		want := []command.Command{command.ChangeLink{Link: &image.Link{Name: "kept", Paused: true, Revision: 7}}}
		if replaces {
			want = slices.Insert(want, 0, command.Command(command.ChangeLink{Link: &image.Link{Name: "other"}, Delete: true}))
		}
		if err := takeLinks(to); err != nil || !reflect.DeepEqual(commands, want) {
			t.Errorf("replaces=%t: %+v, %v", replaces, commands, err)
		}
	}
}

func TestASealedCopyIsPausedAndAPromotionKeepsItsEpochs(t *testing.T) {
	topic := image.TopicInfo{Link: &image.TopicLink{State: image.LinkCopying, Revision: 7}}
	change := func(link *image.TopicLink, ends ...int64) command.LinkChange {
		var commands []command.Command
		if err := recording(image.Empty(), nil, &commands).takeLinkState(topic, link, ends); err != nil {
			t.Fatal(err)
		}
		return commands[0].(command.ChangeLink).Topics[0]
	}
	got := change(&image.TopicLink{State: image.LinkSealed, Before: image.LinkCopying})
	if !got.Link.Is(image.LinkPaused) || got.Revision != 7 {
		t.Errorf("a sealed copy: %+v", got)
	}
	cuts := []image.LinkCut{{Offset: 50, Epoch: 1020}, {Offset: 50, Epoch: 1021}}
	got = change(&image.TopicLink{State: image.LinkOpen, Cuts: cuts}, math.MaxInt64, 30)
	if !got.Link.Is(image.LinkOpen) || fmt.Sprint(got.Epochs, got.Link.Cuts[0].Offset, got.Link.Cuts[1].Offset) != "[1020 1021] 50 30" {
		t.Errorf("a promoted topic: %+v with %+v", got, got.Link)
	}
	if got = change(nil); got.Link != nil {
		t.Errorf("a topic whose link was deleted: %+v", got)
	}
}

// Broker 1 is lost.
func TestWhatIsKnownOfSurvivingLogs(t *testing.T) {
	type ids = []kafka.BrokerID
	for name, test := range map[string]struct {
		partition         image.Partition
		epoch             kafka.LeaderEpoch
		current, outdated logState
	}{
		"no lost replica":           {image.Partition{Replicas: ids{2}, ISR: ids{2}}, 0, logComplete, logComplete},
		"a later leader epoch":      {image.Partition{Replicas: ids{2}, ISR: ids{2}}, 2, logComplete, logBehind},
		"the lost one was behind":   {image.Partition{Replicas: ids{1, 2}, ISR: ids{2}}, 0, logUnproven, logBehind},
		"both were in sync":         {image.Partition{Replicas: ids{1, 2}, ISR: ids{1, 2}}, 0, logUnproven, logBehind},
		"the lost one was eligible": {image.Partition{Replicas: ids{1, 2}, ISR: ids{2}, Eligible: ids{1}}, 0, logUnproven, logBehind},
		"the survivor was behind":   {image.Partition{Replicas: ids{1, 2}, ISR: ids{1}}, 0, logBehind, logBehind},
		"no survivor":               {image.Partition{Replicas: ids{1}, ISR: ids{1}}, 0, logGone, logGone},
	} {
		current, outdated := judgeLog(&test.partition, test.epoch, ids{1}, false), judgeLog(&test.partition, test.epoch, ids{1}, true)
		if current != test.current || outdated != test.outdated {
			t.Errorf("%s: %d, and %d with an outdated survivor", name, current, outdated)
		}
	}
}

func TestARepeatedRecoveryReportsTheLossesOfTheInterruptedOne(t *testing.T) {
	first := RecoverReport{
		Moved: []MovedPartition{{Topic: "a"}}, Behind: []BehindPartition{{Topic: "b", Brokers: []int32{3}}},
		Gaps: []OffsetGap{{Topic: "a", Ceiling: 9}}, Groups: []string{"g"}, Warnings: []string{"w"}, CheckpointAt: "then",
	}
	note, err := first.withInterrupted(nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, second := range map[string]RecoverReport{"after its changes": {}, "before them": first} {
		if _, err := second.withInterrupted(note); err != nil || !reflect.DeepEqual(second, first) {
			t.Errorf("interrupted %s: %+v, %v", name, second, err)
		}
	}
}
