package streams

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/consumer"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/tagged"
)

type request = kmsg.StreamsGroupHeartbeatRequest

// partitionCounts are the topics of a test.
type partitionCounts map[string]int32

func (p *partitionCounts) Named(name string) (consumer.Topic, bool) {
	return consumer.Topic{Name: name, Partitions: (*p)[name]}, (*p)[name] > 0
}
func (p *partitionCounts) WithID(kafka.TopicID) (consumer.Topic, bool) {
	return consumer.Topic{}, false
}
func (p *partitionCounts) Names() iter.Seq[string] { return maps.Keys(*p) }

type failer interface {
	Helper()
	Fatalf(format string, args ...any)
}

// world runs a group whose one subtopology reads "in" and has the changelog "log".
type world struct {
	t           failer
	group       *Group
	topics      *partitionCounts
	settings    Settings
	now         time.Time
	stored      map[string][]byte // the compacted log
	failAppends bool
}

func newWorld(t failer, partitions int32) *world {
	w := &world{
		t: t, topics: &partitionCounts{"in": partitions, "log": partitions}, now: time.Unix(1e9, 0), stored: map[string][]byte{},
		settings: Settings{Intervals: consumer.Intervals{Session: 45 * time.Second}, MaxSize: 10},
	}
	w.group = w.load()
	return w
}

// load returns the group as a new coordinator reads it.
func (w *world) load() *Group {
	g := New("g", Cluster{Topics: func() consumer.Topics { return w.topics }, Settings: func(string) Settings { return w.settings }})
	for _, encoded := range slices.Sorted(maps.Keys(w.stored)) {
		key, _ := records.ParseKey([]byte(encoded))
		if err := g.Replay(key, w.stored[encoded]); err != nil {
			w.t.Fatalf("%v", err)
		}
	}
	g.Loaded(w.now)
	return g
}

func (w *world) apply(step machine.Step) error {
	if w.failAppends && len(step.Records) > 0 {
		step.Durable(w.now, kafka.CoordinatorNotAvailable)
		return kafka.CoordinatorNotAvailable
	}
	for _, r := range step.Records {
		w.stored[string(r.Key)] = r.Value
		if r.Value == nil {
			delete(w.stored, string(r.Key))
		}
	}
	step.Appended()
	return nil
}

func (w *world) sleep(d time.Duration) {
	w.now = w.now.Add(d)
	if at, ok := w.group.NextDeadline(); ok && !at.After(w.now) {
		w.apply(w.group.Tick(w.now))
	}
}

// thread is a client. The first letter of its id names its process. It runs what it was last told to.
type thread struct {
	id              string
	instance        *string
	endpoint        *kmsg.StreamsGroupHeartbeatRequestUserEndpoint
	epoch, routes   int32
	active, standby []kmsg.TaskIDs
}

func (th *thread) request() *request {
	r := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	r.Version, r.Group, r.MemberID, r.MemberEpoch, r.InstanceID = 1, "g", th.id, th.epoch, th.instance
	r.ActiveTasks, r.StandbyTasks = append([]kmsg.TaskIDs{}, th.active...), append([]kmsg.TaskIDs{}, th.standby...)
	r.WarmupTasks, r.EndpointInformationEpoch = []kmsg.TaskIDs{}, th.routes
	if th.epoch == 0 {
		r.RebalanceTimeoutMillis, r.ProcessID, r.UserEndpoint = 30_000, new(th.id[:1]), th.endpoint
		r.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []records.Subtopology{
			{SubtopologyID: "0", SourceTopics: []string{"in"}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "log"}}},
		}}
	}
	return r
}

func (th *thread) reset() { th.epoch, th.active, th.standby = 0, nil, nil }

func (th *thread) receive(r *Response) {
	th.epoch, th.routes = r.MemberEpoch, r.EndpointInformationEpoch
	if r.ActiveTasks != nil {
		th.active, th.standby = r.ActiveTasks, r.StandbyTasks
	}
	if th.epoch < 0 {
		th.reset()
	}
}

// send sends a heartbeat, and does not deliver the response.
func (w *world) send(th *thread, modify ...func(*request)) (*Response, error) {
	r := th.request()
	for _, one := range modify {
		one(r)
	}
	h, err := ParseHeartbeat(r, machine.Client{})
	if err != nil {
		return nil, err
	}
	step, err := w.group.Heartbeat(w.now, 1, h)
	if err != nil {
		return nil, err
	}
	return step.Replies[0].Response.(*Response), w.apply(step)
}

func (w *world) beat(th *thread, modify ...func(*request)) *Response {
	w.t.Helper()
	response, err := w.send(th, modify...)
	if err != nil {
		w.t.Fatalf("heartbeat of %s: %v", th.id, err)
	}
	th.receive(response)
	return response
}

// expect sends a heartbeat, and compares the thread's active tasks, standby tasks and status codes afterwards.
func (w *world) expect(th *thread, want string, modify ...func(*request)) *Response {
	w.t.Helper()
	response := w.beat(th, modify...)
	got := fmt.Sprint(tagged.TaskNames(th.active), tagged.TaskNames(th.standby))
	for _, s := range response.Status {
		got += fmt.Sprint(" status ", s.StatusCode)
	}
	if got = strings.ReplaceAll(got, "0_", ""); got != want {
		w.t.Fatalf("%s has %s, want %s", th.id, got, want)
	}
	return response
}

// rejects expects an error that changes nothing.
func (w *world) rejects(th *thread, want kafka.Errno, modify ...func(*request)) {
	w.t.Helper()
	before := snapshot(w.group)
	if _, err := w.send(th, modify...); kafka.CodeOf(err) != want || snapshot(w.group) != before {
		w.t.Fatalf("heartbeat of %s: %v, want %v; the group went from\n%s to\n%s", th.id, err, want, before, snapshot(w.group))
	}
}

func (w *world) settle(threads ...*thread) {
	w.t.Helper()
	for range 4 {
		for _, th := range threads {
			w.beat(th)
		}
	}
	w.expectState("Stable")
}

func (w *world) expectState(want string) {
	w.t.Helper()
	if got := w.group.Describe(false).State; got != want {
		w.t.Fatalf("the group is %s, want %s: %s", got, want, snapshot(w.group))
	}
}

// snapshot prints what a group stores and derives from that.
func snapshot(g *Group) string {
	text := fmt.Sprintln(g.metadata, g.assignment, g.target, g.static, g.running, g.inProcess,
		string(g.topology.Encoded()))
	for _, id := range g.memberIDs() {
		m := g.members[id]
		text += fmt.Sprintln(id, m.epoch, m.previousEpoch, m.state, m.assigned, m.revoking,
			string(m.metadata.Append(nil)))
	}
	return text
}

func inEpoch(epoch int32) func(*request) {
	return func(r *request) { r.MemberEpoch, r.Topology = epoch, nil }
}

func withoutTasks(r *request) { r.ActiveTasks, r.StandbyTasks, r.WarmupTasks = nil, nil, nil }
