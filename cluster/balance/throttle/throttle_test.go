package throttle

import (
	"fmt"
	"maps"
	"math"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/cluster/balance"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

func move(topic string, partition int32, from, to kafka.BrokerID) balance.Move {
	return balance.Move{
		Partition: kafka.TopicPartition{Topic: topic, Partition: partition}, From: []kafka.BrokerID{1, from}, To: []kafka.BrokerID{1, to},
	}
}

// ofAnOperator are settings with a throttle that somebody has made by hand.
func ofAnOperator() Settings {
	return Settings{
		Cluster: map[string]string{LeaderRate: "7", "max.connections": "9"},
		Topics: map[string]map[string]string{
			"plain": {}, "listed": {Leaders: "0:1,5:5", Followers: "*"}, "later": {"retention.ms": "1"},
		},
	}
}

func (s Settings) apply(edits []Edit) {
	for _, edit := range edits {
		set := s.Cluster
		if edit.Topic != "" {
			set = s.Topics[edit.Topic]
		}
		for name, value := range edit.Values {
			delete(set, name)
			if value != nil {
				set[name] = *value
			}
		}
	}
}

var (
	first  = Spec{Owner: "a", Rate: 100, Moves: []balance.Move{move("plain", 0, 2, 3), move("listed", 0, 2, 3)}}
	second = Spec{Owner: "b", Rate: 200, Moves: []balance.Move{move("plain", 1, 2, 4), move("later", 0, 2, 3)}}
)

func TestAThrottleIsSetBesideThatOfAnOperator(t *testing.T) {
	s := ofAnOperator()
	s.apply(Edits(s, first))
	want := map[string]map[string]string{
		"plain": {Leaders: "0:1,0:2", Followers: "0:3"}, "listed": {Leaders: "0:1,5:5,0:2", Followers: "*"},
		"later": {"retention.ms": "1"},
	}
	if diff := cmp.Diff(want, s.Topics); diff != "" || s.Cluster[LeaderRate] != "100" || s.Cluster[FollowerRate] != "100" {
		t.Errorf("%s\n%v", diff, s.Cluster)
	}
	if again := Edits(s, first); len(again) > 0 {
		t.Errorf("the same wish makes %v", again)
	}
	s.apply(Edits(s, second))
	note := Read(s.Cluster)
	if s.Topics["plain"][Followers] != "1:4" || s.Topics["listed"][Leaders] != "0:1,5:5" || s.Cluster[LeaderRate] != "200" ||
		note.Owner != "b" || note.Has(first.Moves[0].Partition) || !note.Has(second.Moves[0].Partition) {
		t.Errorf("after another wish: %v", s)
	}
}

func TestWhereverEditsAreBrokenOffAllIsTakenAway(t *testing.T) {
	for _, next := range []Spec{second, {Owner: "unthrottled", Moves: second.Moves}, {}} {
		for done := 0; ; done++ {
			s := ofAnOperator()
			for _, spec := range []Spec{first, next} {
				edits := Edits(s, spec)
				s.apply(edits[:min(done, len(edits))])
			}
			s.apply(Edits(s, Spec{}))
			if diff := cmp.Diff(ofAnOperator(), s); diff != "" {
				t.Errorf("after %d edits for %q: %s", done, next.Owner, diff)
			}
			if done > len(s.Topics)+2 {
				break
			}
		}
	}
}

func TestWhatIsChangedOrDeletedMeanwhileStaysSo(t *testing.T) {
	s := ofAnOperator()
	s.apply(Edits(s, first))
	s.Cluster[FollowerRate] = "555"
	delete(s.Topics, "plain")
	s.apply(Edits(s, Spec{Owner: "a", Rate: 100, Moves: second.Moves[1:]}))
	s.apply(Edits(s, Spec{}))
	if want := map[string]string{LeaderRate: "7", FollowerRate: "555", "max.connections": "9"}; !maps.Equal(s.Cluster, want) {
		t.Errorf("%v", s.Cluster)
	}
}

func TestOnlySoManyMovesBeginAsAreAllowedAndFitIntoANote(t *testing.T) {
	copies, reorders := move("t", 0, 2, 3), move("t", 1, 2, 2)
	if now, rest := Next([]balance.Move{copies}, []balance.Move{copies, reorders, copies}, 2); len(now) != 2 || len(rest) != 1 {
		t.Errorf("%v begin", now)
	}
	var waiting []balance.Move
	s := Settings{Cluster: map[string]string{}, Topics: map[string]map[string]string{}}
	for i := range int32(600) {
		name := fmt.Sprintf("%0249d", i/3)
		waiting, s.Topics[name] = append(waiting, move(name, 10_000+i, 100_001, 100_002)), map[string]string{}
	}
	for len(waiting) > 0 {
		var now []balance.Move
		now, waiting = Next(nil, waiting, 1000)
		for _, edit := range Edits(s, Spec{Owner: "a", Rate: 1, Moves: now}) {
			s.apply([]Edit{edit})
			if len(s.Cluster[settings.ReassignNote]) > math.MaxInt16 {
				t.Fatalf("the note has %d bytes", len(s.Cluster[settings.ReassignNote]))
			}
		}
	}
}
