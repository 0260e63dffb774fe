package controller

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// TestBrokers plays the controller of a cluster: brokers register, report and fall silent, and what is decided takes
// effect at once.
func TestBrokers(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		p := &play{t: t, img: image.Empty()}
		p.sessions = NewSessions(p.img, controllerID, 9000, 0, kafka.NoBroker, 0)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			p.t, p.d, p.out = t, d, &strings.Builder{}
			p.step()
			if d.Cmd != "place" && d.Cmd != "assign" {
				p.print()
			}
			return p.out.String()
		})
	})
}

// controllerID is a controller that is no broker.
const controllerID kafka.BrokerID = 100

type play struct {
	t        *testing.T
	d        *datadriven.TestData
	out      *strings.Builder
	img      *image.Image
	sessions *Sessions
	now      int64

	testimonies LogEndReports
	offline     OfflineLogs
}

func (p *play) number(name string, otherwise int64) int64 {
	number := otherwise
	if p.d.HasArg(name) {
		p.d.ScanArgs(p.t, name, &number)
	}
	return number
}

func (p *play) text(name string) (text string) {
	p.d.ScanArgs(p.t, name, &text)
	return text
}

func (p *play) step() {
	id := kafka.BrokerID(p.number("broker", 1))
	p.now += p.number("after", 0)
	switch p.d.Cmd {
	case "topic":
		p.topic()
	case "place", "assign":
		p.place()
	case "unregister":
		p.img = p.img.WithoutBroker(id)
	case "register":
		r := p.registration(id)
		cmd, err := Admit(p.img, p.sessions, p.now, r)
		if err != nil {
			p.reject(err)
			return
		}
		p.sessions.Hear(id, p.now)
		p.apply(cmd)
	case "beat":
		broker, _ := p.img.Broker(id)
		heartbeat := Heartbeat{
			ID: id, Epoch: p.number("epoch", broker.Epoch), Index: uint64(p.number("index", int64(p.img.Index))),
			Incarnation: broker.Incarnation,
		}
		if p.d.HasArg("process") {
			heartbeat.Incarnation = kafka.UUID{byte(p.number("process", 0))}
		}
		if p.d.HasArg("stopping") {
			heartbeat.Phase = Stopping
		}
		if p.d.HasArg("stopped") {
			heartbeat.Phase = Stopped
		}
		cmd, err := Beat(p.img, p.sessions, heartbeat)
		if err != nil {
			p.reject(err)
			return
		}
		p.sessions.Hear(id, p.now)
		p.apply(cmd)
	case "responded":
		if p.sessions.Responded() {
			p.apply(command.ChangePartitions{Changes: Follow(p.img, p.sessions)})
		}
	case "may-stop":
		if err := p.sessions.LetGo(p.img, id); err != nil {
			p.reject(err)
		}
	case "prefer":
		topic, _ := p.img.Topic(p.text("topic"))
		changes := Placement{}.ElectPreferred(p.img, []kafka.TopicIDPartition{{ID: topic.ID}})
		p.apply(command.ChangePartitions{Changes: changes})
	case "balance":
		p.apply(command.ChangePartitions{Changes: Balance(p.img, p.sessions, nil)})
	case "reassign":
		p.apply(command.ChangePartitions{Changes: Reassign(p.img, p.sessions)})
	case "move":
		p.move()
	case "confirm":
		p.apply(command.ChangePartitions{Changes: Confirm(p.img, p.sessions)})
	case "replace":
		p.apply(command.ChangePartitions{Changes: Replace(p.img)})
	case "testify":
		p.testify(id)
	case "wish":
		p.isrChange(id)
	case "minimum":
		p.apply(command.ChangePartitions{Changes: Minimums(p.img, func(topic image.TopicInfo) int32 {
			if topic.Name == p.text("topic") {
				return int32(p.number("is", 1))
			}
			first, _ := p.img.Partition(kafka.TopicPartition{Topic: topic.Name})
			return first.MinISR
		})})
	case "wait":
		p.expire()
	case "elected":
		p.sessions = NewSessions(p.img, controllerID, 9000, p.now, id, p.now-p.number("silent", 0))
		p.apply(command.ChangePartitions{Changes: Follow(p.img, p.sessions)})
	case "elect":
		topic, _ := p.img.Topic(p.text("topic"))
		p.apply(command.ChangePartitions{
			Changes: p.offline.ElectUnclean(p.img, []kafka.TopicIDPartition{{ID: topic.ID}}),
		})
	case "lost":
		p.apply(command.ChangePartitions{Changes: p.offline.FollowLost(p.img, p.text("topic"))})
	case "allow":
		p.apply(command.ChangePartitions{
			Changes: p.offline.FollowUnclean(p.img, p.sessions,
				func(topic image.TopicInfo) bool { return topic.Name == p.text("topic") }),
		})
	case "feature":
		p.img = p.img.WithFeatureLevel("firn.version", int16(p.number("level", 0))).
			With(func(next *image.Image) { next.Voters = []image.Voter{{ID: controllerID}} })
	case "standalone":
		p.img = p.img.With(func(next *image.Image) { next.Voters, next.Brokers = nil, []*image.Broker{{ID: 1}} })
	default:
		p.d.Fatalf(p.t, "unknown directive %q", p.d.Cmd)
	}
}

// registration reads "register broker=1 process=1 directories=(1,11) rack=a knows=1 up-to-date".
func (p *play) registration(id kafka.BrokerID) Registration {
	r := Registration{
		ID: id, Incarnation: kafka.UUID{byte(p.number("process", int64(id)))}, UpToDate: p.d.HasArg("up-to-date"),
		Directories: []kafka.UUID{{byte(p.number("directory", int64(id)))}},
	}
	if before, known := p.img.Broker(id); known && !p.d.HasArg("unclean") {
		r.LeftIn = before.Epoch
	}
	if p.d.HasArg("truncated") {
		r.LeftIn = Truncated
	}
	if p.d.HasArg("torn") {
		r.LeftIn = Torn
	}
	if p.d.HasArg("flush") {
		r.Flush = command.Flush(p.number("flush", 0))
	}
	if p.d.HasArg("boot") {
		r.Boot = kafka.UUID{byte(p.number("boot", 0))}
	}
	if p.d.HasArg("knows") {
		r.Features = []command.FeatureRange{{Name: "firn.version", Max: int16(p.number("knows", 0))}}
	}
	for _, argument := range p.d.CmdArgs {
		switch argument.Key {
		case "rack":
			r.Rack = &argument.Vals[0]
		case "directories":
			r.Directories = nil
			for _, text := range argument.Vals {
				r.Directories = append(r.Directories, kafka.UUID{byte(p.parse(text))})
			}
		}
	}
	return r
}

func (p *play) parse(text string) int {
	number, err := strconv.Atoi(text)
	if err != nil {
		p.d.Fatalf(p.t, "%v", err)
	}
	return number
}

// place prints where the replicas of new partitions go, the leaders first: "place partitions=3 replicas=2", or "assign"
// with the brokers of a partition on each line.
func (p *play) place() {
	var placed []command.NewPartition
	var err error
	if p.d.Cmd == "place" {
		placed, err = Placement{}.Place(
			p.img, int32(p.number("first", 0)), int32(p.number("partitions", 1)), int16(p.number("replicas", 1)))
	} else {
		var brokers [][]kafka.BrokerID
		for line := range strings.Lines(p.d.Input) {
			var replicas []kafka.BrokerID
			for _, text := range strings.Fields(line) {
				replicas = append(replicas, kafka.BrokerID(p.parse(text)))
			}
			brokers = append(brokers, replicas)
		}
		placed, err = Placement{}.Assign(p.img, brokers)
	}
	if err != nil {
		p.reject(err)
	}
	for _, partition := range placed {
		for i, replica := range partition.Replicas {
			if i > 0 {
				p.out.WriteString(" ")
			}
			fmt.Fprint(p.out, replica)
			if directory := partition.Directories[i]; directory != (kafka.UUID{byte(replica)}) {
				fmt.Fprintf(p.out, " in %d", directory[0])
			}
		}
		p.out.WriteString("\n")
	}
}

func (p *play) reject(err error) {
	name, _, _ := strings.Cut(kafka.CodeOf(err).Error(), ":")
	text, _, _ := strings.Cut(err.Error(), ": "+name)
	fmt.Fprintf(p.out, "%s: %s\n", name, text)
}

// topic creates one: its name, and the replicas of its only partition, each with "/" and its directory if that has
// another number than the broker.
func (p *play) topic() {
	var name string
	p.d.ScanArgs(p.t, "name", &name)
	wants := int16(p.number("wants", 0))
	partition := image.Partition{MinISR: int32(p.number("minimum", 1))}
	for _, text := range strings.Fields(p.d.Input) {
		broker, directory, elsewhere := strings.Cut(text, "/")
		if !elsewhere {
			directory = broker
		}
		partition.Replicas = append(partition.Replicas, kafka.BrokerID(p.parse(broker)))
		partition.Directories = append(partition.Directories, kafka.UUID{byte(p.parse(directory))})
	}
	partition.ISR, partition.Leader = partition.Replicas, partition.Replicas[0]
	if p.d.HasArg("lost") { // as a single node has left it when its directory had failed
		partition.ISR, partition.Leader = nil, kafka.NoBroker
	}
	p.img = p.img.WithTopic(&image.Topic{
		ID: kafka.UUID{name[0]}, Name: name, Partitions: []*image.Partition{&partition}, ReplicationFactor: wants,
	})
}

func (p *play) expire() {
	p.sessions.SetTime(p.now)
	for _, id := range p.sessions.Expired(p.img, p.now) {
		broker, _ := p.img.Broker(id)
		p.apply(ChangeState(p.img, p.sessions, broker, command.BrokerState{Fenced: true}))
	}
	if at, some := p.sessions.NextExpiry(p.img); some {
		fmt.Fprintf(p.out, "the next session ends in %d ms\n", at-p.now)
	}
}

// apply does what the state machine does with commands whose decisions still hold.
func (p *play) apply(cmd command.Command) {
	p.img = p.img.With(func(next *image.Image) { next.Index++ })
	var changes []command.PartitionChange
	switch cmd := cmd.(type) {
	case nil:
	case command.AdmitBroker:
		fmt.Fprintf(p.out, "admit %d\n", cmd.ID)
		features := []image.FeatureRange{}
		for _, feature := range cmd.Features {
			features = append(features, image.FeatureRange(feature))
		}
		p.img = p.img.WithBroker(&image.Broker{
			ID: cmd.ID, Epoch: int64(p.img.Index), Incarnation: cmd.Incarnation, Directories: cmd.Directories, Rack: cmd.Rack,
			Features: features, Fenced: cmd.Fenced, Boot: cmd.Boot, Flush: image.Flush(cmd.Flush),
		})
		changes = cmd.Changes
	case command.ChangeBroker:
		fmt.Fprintf(p.out, "change %d\n", cmd.ID)
		broker, _ := p.img.Broker(cmd.ID)
		changed := *broker
		changed.Fenced, changed.Stopping = cmd.State.Fenced, cmd.State.Stopping
		p.img, changes = p.img.WithBroker(&changed), cmd.Changes
	case command.ChangePartitions:
		changes = cmd.Changes
	case command.WantReplicas:
		p.want(cmd)
	default:
		p.t.Fatalf("no such command: %T", cmd)
	}
	for _, change := range changes {
		topic, _ := p.img.TopicByID(change.Partition.ID)
		p.img = p.img.WithTopic(topic.WithPartitions(func(partitions []*image.Partition) []*image.Partition {
			TakeEffect(image.Change(partitions, int(change.Partition.Partition)), &change, p.img.Index)
			if change.Directories != nil && change.Replicas == nil {
				fmt.Fprintf(p.out, "%s begins anew in", topic.Name)
				for _, directory := range change.Directories {
					fmt.Fprintf(p.out, " %d", directory[0])
				}
				p.out.WriteString("\n")
			}
			return partitions
		}))
	}
}

func (p *play) print() {
	for _, broker := range p.img.Brokers {
		fmt.Fprintf(p.out, "broker %d", broker.ID)
		if broker.Fenced {
			p.out.WriteString(" fenced")
		}
		if broker.Stopping {
			p.out.WriteString(" stopping")
		}
		p.out.WriteString("\n")
	}
	for topic := range p.img.Topics() {
		for _, partition := range topic.Partitions {
			fmt.Fprintf(p.out, "%s: leader %d epoch %d isr %v",
				topic.Name, partition.Leader, partition.Epoch, partition.ISR)
			if len(partition.Eligible) > 0 {
				fmt.Fprintf(p.out, " eligible %v", partition.Eligible)
			}
			if partition.Leader == kafka.NoBroker && len(partition.Witnesses) > 0 {
				fmt.Fprintf(p.out, " witnesses %v", partition.Witnesses)
			}
			if len(partition.Restarted) > 0 {
				fmt.Fprintf(p.out, " restarted %v", partition.Restarted)
			}
			if len(partition.Adding) > 0 {
				fmt.Fprintf(p.out, " adding %v to %v", partition.Adding, partition.Replicas)
			}
			if len(partition.Removing) > 0 {
				fmt.Fprintf(p.out, " removing %v", partition.Removing)
			}
			if partition.MinISR > 1 {
				fmt.Fprintf(p.out, " minimum %d", partition.MinISR)
			}
			p.out.WriteString("\n")
		}
	}
}

func TestAHeartbeatOfABrokerThatDoesNotSupportTheLevelIsFatal(t *testing.T) {
	img := image.Empty().WithBroker(&image.Broker{
		ID: 1, Fenced: true, Features: []image.FeatureRange{{Name: feature.Name, Max: feature.Lowest - 1}},
	}).WithFeatureLevel(feature.Name, feature.Lowest)
	if cmd, err := Beat(img, nil, Heartbeat{ID: 1}); cmd != nil || !errors.Is(err, kafka.DuplicateBrokerRegistration) {
		t.Errorf("the heartbeat results in %v, %v", cmd, err)
	}
}
