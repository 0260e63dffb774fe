package controller

import (
	"fmt"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// watched is the controller on broker 3, with a detector that checks brokers 1 and 2 every 50 ms.
type watched struct {
	Evidence
	detector Detector
	now      int64
	// quiet are the brokers that send nothing, and whether their ports refuse connections.
	quiet map[kafka.BrokerID]bool
}

func watch(img *image.Image) *watched {
	w := &watched{now: 1, quiet: map[kafka.BrokerID]bool{}, Evidence: Evidence{
		Image: img, Sessions: NewSessions(img, 3, 9000, 0, kafka.NoBroker, 0), Statuses: Statuses{}, Contacts: Contacts{},
	}}
	for id := kafka.BrokerID(1); id <= 3; id++ {
		w.Sessions.Follows(id, 7)
	}
	w.check()
	return w
}

func (w *watched) check() {
	w.Sessions.SetTime(w.now)
	for id := kafka.BrokerID(1); id <= 2; id++ {
		sighting := Sighting{At: w.now, Heard: w.now, Connected: true}
		if refuses, quiet := w.quiet[id]; quiet {
			sighting = Sighting{At: w.now, Heard: w.Contacts[id].Heard, Connected: !refuses, Refused: refuses}
		}
		w.Contacts[id] = w.Contacts[id].Next(sighting)
	}
}

// lostAfter returns how long it takes until a broker is lost, or 0 if none is within a session. Some brokers report
// broker 1 as silent meanwhile.
func (w *watched) lostAfter(reporters ...kafka.BrokerID) int64 {
	for begun := w.now; w.now < begun+9000; {
		w.now += 50
		w.check()
		for _, id := range reporters {
			w.Statuses[id] = heardStatus{at: w.now, silent: []kafka.BrokerID{1}}
		}
		if lost, _ := w.detector.Detect(&w.Evidence); len(lost) > 0 {
			return w.now - begun
		}
	}
	return 0
}

func TestWhenABrokerIsLost(t *testing.T) {
	type ids = []kafka.BrokerID
	type quiet = map[kafka.BrokerID]bool
	for name, c := range map[string]struct {
		isr, reporters ids
		quiet          quiet
		want           int64
	}{
		"its port refuses":                      {ids{1, 2, 3}, nil, quiet{1: true}, 250},
		"all report it":                         {ids{1, 2, 3}, ids{2, 3}, quiet{1: false}, 2250},
		"nobody reports it":                     {ids{1, 2, 3}, nil, quiet{1: false}, 0},
		"one follower still hears it":           {ids{1, 2, 3}, ids{3}, quiet{1: false}, 0},
		"only the controller follows it":        {ids{1, 3}, ids{3}, quiet{1: false}, 0},
		"the controller still hears it":         {ids{1, 2, 3}, ids{2, 3}, quiet{}, 0},
		"the controller hears no other broker":  {ids{1, 2, 3}, ids{2, 3}, quiet{1: false, 2: false}, 0},
		"the controller reaches no port at all": {ids{1, 2, 3}, nil, quiet{1: true, 2: true}, 0},
	} {
		w := watch(withSickBrokers(c.isr, 1))
		w.quiet = c.quiet
		if got := w.lostAfter(c.reporters...); got != c.want {
			t.Errorf("%s: lost after %d ms, want %d", name, got, c.want)
		}
	}
}

func TestAControllerThatDidNotRunStartsOver(t *testing.T) {
	w := watch(withSickBrokers([]kafka.BrokerID{1, 2, 3}, 2))
	w.quiet[1] = false
	w.now += 5000
	if got := w.lostAfter(2, 3); got != 50+2250 {
		t.Errorf("lost %d ms after the controller resumed", got)
	}
}

func TestADeposedControllerNeedsNoReportsUnlessTheElectionTookLong(t *testing.T) {
	for silent, want := range map[int64]int64{0: 2250, 1500: 1150, 5000: 0} {
		w := watch(withSickBrokers([]kafka.BrokerID{1, 2, 3}, 2))
		w.quiet[1], w.Contacts[1] = false, FirstContact(Sighting{At: w.now, Heard: w.now - silent, Connected: true}, true)
		if got := w.lostAfter(); got != want {
			t.Errorf("silent for %d ms at the election: lost after %d ms, want %d", silent, got, want)
		}
	}
}

func TestRepeatedFalseAlarmsDoubleTheWaitUntilTheyAreForgotten(t *testing.T) {
	w := watch(withSickBrokers([]kafka.BrokerID{1, 2, 3}, 2))
	alarm := func(back Heartbeat, after int64) (took int64) {
		w.quiet[1] = true
		took = w.lostAfter()
		clear(w.quiet)
		w.now += after
		w.check()
		w.detector.Beat(w.Sessions, back)
		return took
	}
	same, restarted := Heartbeat{ID: 1, Epoch: 7}, Heartbeat{ID: 1, Epoch: 8}
	got := fmt.Sprint(alarm(restarted, 50), alarm(same, 9000), // neither is false
		alarm(same, 50), alarm(same, 50), alarm(same, 50), alarm(same, alarmMemory), alarm(same, 50))
	if want := "250 250 250 250 450 850 250"; got != want {
		t.Errorf("lost after %s ms, want %s", got, want)
	}
}

func TestABrokerIsNotLostOnACheckFromBeforeItsLastRequest(t *testing.T) {
	w := watch(withSickBrokers([]kafka.BrokerID{1, 2, 3}, 2))
	w.quiet[1] = true
	w.lostAfter()
	w.Sessions.Hear(1, w.now)
	if lost, _ := w.detector.Detect(&w.Evidence); len(lost) > 0 {
		t.Errorf("%v are lost", lost)
	}
}

// Early failover and unhealthy nodes, eligible replicas: neither is elected early.
func TestALostBrokerGivesUpOnlyWhatHealthyInSyncReplicasCanTake(t *testing.T) {
	type ids = []kafka.BrokerID
	all := ids{1, 2, 3}
	for name, c := range map[string]struct {
		p              image.Partition
		sick, starting ids
		want           string
	}{
		"the leader":               {p: image.Partition{Leader: 1, ISR: all, MinISR: 2}, want: "2 leads [2 3] in epoch 1"},
		"a follower":               {p: image.Partition{Leader: 2, ISR: all, MinISR: 2}, want: "2 leads [2 3] in epoch 0"},
		"a leader that is needed":  {p: image.Partition{Leader: 1, ISR: all, MinISR: 3}, want: "2 leads [1 2 3] in epoch 1"},
		"a needed follower":        {p: image.Partition{Leader: 2, ISR: ids{1, 2}, MinISR: 2}},
		"the only one in sync":     {p: image.Partition{Leader: 1, ISR: ids{1}, MinISR: 1}},
		"the others are eligible":  {p: image.Partition{Leader: 1, ISR: ids{1}, Eligible: ids{2}, MinISR: 2}},
		"it is eligible":           {p: image.Partition{Leader: 2, ISR: ids{2}, Eligible: ids{1}, MinISR: 2}},
		"there is no leader":       {p: image.Partition{Leader: kafka.NoBroker, Witnesses: ids{1, 2}}},
		"nothing depends on it":    {p: image.Partition{Leader: 2, ISR: ids{2, 3}, MinISR: 2}, want: "fenced with 0 changes"},
		"the next replica is sick": {p: image.Partition{Leader: 1, ISR: all, MinISR: 1}, sick: ids{2}, want: "3 leads [2 3] in epoch 1"},
		"all others are sick":      {p: image.Partition{Leader: 1, ISR: all, MinISR: 1}, sick: ids{2, 3}},
		"the other one restarts":   {p: image.Partition{Leader: 1, ISR: ids{1, 2}, MinISR: 1}, starting: ids{2}},
	} {
		c.p.Replicas = all
		w := watch(withSickBrokers(all, 1, c.sick...).WithChanged(kafka.TopicID{1}, map[int32]*image.Partition{0: &c.p}))
		for _, id := range c.starting {
			delete(w.Sessions.follows, id)
		}
		got := ""
		switch cmd := FailOver(&w.Evidence, ids{1}).(type) {
		case command.ChangePartitions:
			got = fmt.Sprint(cmd.Changes[0].Leader, " leads ", cmd.Changes[0].ISR, " in epoch ", cmd.Changes[0].LeaderEpoch)
		case command.ChangeBroker:
			got = fmt.Sprint("fenced with ", len(cmd.Changes), " changes")
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestALostBrokerDoesNotGetItsLeadershipBack(t *testing.T) {
	img := withSickBrokers(nil, 3).WithChanged(kafka.TopicID{1}, map[int32]*image.Partition{
		0: {Replicas: []kafka.BrokerID{1, 2}, Leader: 2, ISR: []kafka.BrokerID{1, 2}, MinISR: 2},
	})
	if present, lost := Balance(img, nil, nil), Balance(WithLost(img, []kafka.BrokerID{1}), nil, nil); len(present) != 1 || len(lost) != 0 {
		t.Errorf("the changes are %v, and %v if the preferred replica is lost", present, lost)
	}
}

// After kill -9 of both replicas, the ISR must not shrink to the one that restarts first: it may never finish starting.
func TestABrokerThatHasReconnectedTakesOverOnlyAfterItsNextHeartbeat(t *testing.T) {
	w := watch(withSickBrokers([]kafka.BrokerID{1, 2}, 1))
	w.quiet[1], w.quiet[2] = true, true
	w.now += 50
	w.check()
	delete(w.quiet, 2)
	if w.lostAfter() == 0 {
		t.Fatal("no broker is lost")
	}
	if cmd := FailOver(&w.Evidence, []kafka.BrokerID{1}); cmd != nil {
		t.Errorf("a broker that may still be opening its logs takes over: %+v", cmd)
	}
	w.Sessions.Hear(2, w.now)
	if FailOver(&w.Evidence, []kafka.BrokerID{1}) == nil {
		t.Error("it does not take over after a heartbeat")
	}
}
