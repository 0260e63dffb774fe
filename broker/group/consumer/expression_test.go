package consumer

import (
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/broker/group/records"
)

func TestASubscriptionPatternThatIsTooLargeIsRejected(t *testing.T) {
	s := newScenario(t)
	s.play([]string{"join", "member=a", "regex=" + strings.Repeat("a{1000}", 30)})
	if !slices.Equal(s.out, []string{"INVALID_REGULAR_EXPRESSION"}) || len(s.view) > 0 {
		t.Errorf("response %q, %d records stored", s.out, len(s.view))
	}
}

func TestASubscriptionPatternMayEndInsideAQuote(t *testing.T) {
	s := newScenario(t)
	s.play([]string{"topics", "a.b=1", "axb=1"})
	s.play([]string{"join", "member=a", `regex=\Qa.b`})
	s.play([]string{"heartbeat", "member=a", `regex=\Qa.b`})
	g := s.loaded()
	if stored := sortedKeys(g.expressions); !slices.Equal(stored, []string{`\Qa.b`}) || g.epoch != 2 ||
		!slices.Equal(g.topicNames(), []string{"a.b"}) {
		t.Errorf("patterns %q, topics %q, epoch %d", stored, g.topicNames(), g.epoch)
	}
}

func TestAStoredPatternAboveTheLimitKeepsItsTopicsWithoutBeingCompiled(t *testing.T) {
	s, large := newScenario(t), "old|"+strings.Repeat("a{1000}", 30)
	s.play([]string{"topics", "old=1"})
	g := s.group.(*Group)
	value := records.ConsumerRegularExpressionValue{Topics: []string{"old"}}
	if err := g.Replay(g.regexKey(large), value.Append(nil)); err != nil {
		t.Fatal(err)
	}
	g.Loaded(s.now)
	s.play([]string{"join", "member=a", "regex=" + large})
	s.play([]string{"topics", "old=1", "new=1"})
	s.play([]string{"wait", "for=11s"})
	s.play([]string{"heartbeat", "member=a"})
	if !slices.Equal(g.topicNames(), []string{"old"}) || g.expressions[large].pattern != nil {
		t.Errorf("topics %q, compiled: %t", g.topicNames(), g.expressions[large].pattern != nil)
	}
}
