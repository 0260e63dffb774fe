package merge

import (
	"iter"
	"math"
	"math/rand/v2"
	"slices"
	"sort"
	"testing"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
)

const (
	hour     = 3_600_000
	tenYears = 87_600
)

var forEver = limits{bytes: 64 << 20, spanMs: math.MaxInt64}

// model is a log that gets an object an hour, of one offset each.
type model struct {
	objects           []command.Summary
	at                cursor
	hours             int64
	uploaded, written int64
}

func (m *model) upload(bytes int64) {
	first, last := m.hours*hour, (m.hours+1)*hour-1
	m.objects = append(m.objects, command.Summary{
		BaseOffset: m.hours, EndOffset: m.hours + 1, Segments: 1, DataBytes: bytes,
		MinTimestamp: first, MaxTimestamp: last, FirstAppendedAt: first, LastAppendedAt: last,
	})
	m.hours, m.uploaded = m.hours+1, m.uploaded+bytes
}

func (m *model) index(offset int64) int {
	return sort.Search(len(m.objects), func(i int) bool { return m.objects[i].BaseOffset >= offset })
}

// merge does all that is due.
func (m *model) merge(l limits) {
	history := func(from int64) iter.Seq[command.Summary] { return slices.Values(m.objects[m.index(from):]) }
	for {
		next := plan(history, m.at, l)
		m.at = next.after
		if next.run == nil {
			return
		}
		sum, first := sumOf(next.run), m.index(next.run[0].BaseOffset)
		sum.Segments = 1
		m.objects = slices.Replace(m.objects, first, first+len(next.run), sum)
		m.written += sum.DataBytes
	}
}

func sumOf(run []command.Summary) command.Summary {
	sum := run[0]
	for _, s := range run[1:] {
		sum.EndOffset, sum.DataBytes, sum.Segments = s.EndOffset, sum.DataBytes+s.DataBytes, sum.Segments+1
		sum.MaxTimestamp, sum.LastAppendedAt = s.MaxTimestamp, s.LastAppendedAt
	}
	return sum
}

func TestTenYearsBecomeFewObjectsAndAreWrittenFewTimes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for _, c := range []struct {
		name    string
		bytes   func() int64
		backlog bool
		times   float64
	}{
		{"100 bytes an hour", func() int64 { return 100 }, false, 8},
		{"10 KB an hour", func() int64 { return 10_000 }, false, 5},
		{"1 MB an hour", func() int64 { return 1_000_000 }, false, 2},
		{"any size", func() int64 { return 64 << random.IntN(20) }, false, 2},
		{"a backlog", func() int64 { return 1000 }, true, 2},
		{"a busy topic", func() int64 { return 16 << 20 }, false, 0},
	} {
		var m model
		for range tenYears {
			m.upload(c.bytes())
			if !c.backlog {
				m.merge(forEver)
			}
		}
		m.merge(forEver)
		times := float64(m.written) / float64(m.uploaded)
		t.Logf("%s: %d objects, written %.1f times more", c.name, len(m.objects), times)
		if most := m.uploaded/(8<<20) + 30; times > c.times || int64(len(m.objects)) > most {
			t.Errorf("%s: at most %d objects and %v times were expected", c.name, most, c.times)
		}
		m.at, m.written = cursor{}, 0
		m.merge(forEver)
		if m.written > 0 {
			t.Errorf("%s: a restart writes %d bytes again", c.name, m.written)
		}
	}
}

func TestMergesOfMergesStayWithinTheLimitsAndLeaveDenseParts(t *testing.T) {
	for _, l := range []limits{{bytes: 1 << 20, spanMs: 100 * hour}, {bytes: 20_000, spanMs: math.MaxInt64}} {
		var m model
		for range 5000 {
			m.upload(100)
			m.merge(l)
		}
		for _, s := range m.objects {
			if s.DataBytes > l.bytes || s.MaxTimestamp-s.MinTimestamp > l.spanMs {
				t.Fatalf("%+v is beyond %+v", s, l)
			}
		}
		if leaf := sumOf(m.objects[:20]); !l.isDense(leaf) {
			t.Errorf("%+v would be loaded after each start", leaf)
		}
	}
}

func TestWhatKeepsNeighboursApart(t *testing.T) {
	for name, c := range map[string]struct {
		third func(*command.Summary)
		want  int
	}{
		"nothing":                  {func(*command.Summary) {}, 3},
		"a timestamp far ahead":    {func(s *command.Summary) { s.MaxTimestamp = math.MaxInt64 }, 3},
		"it is worth its requests": {func(s *command.Summary) { s.DataBytes = 250 }, 2},
		"too many offsets":         {func(s *command.Summary) { s.EndOffset = math.MaxInt32 + 1 }, 2},
		"no timestamps":            {func(s *command.Summary) { s.MinTimestamp, s.MaxTimestamp = -1, -1 }, 2},
		"no time of its appends":   {func(s *command.Summary) { s.LastAppendedAt = -1 }, 2},
		"it is too young":          {func(s *command.Summary) { s.MaxTimestamp, s.LastAppendedAt = 11*hour, 11*hour }, 2},
		"something is left out":    {func(s *command.Summary) { s.BaseOffset, s.EndOffset = 3, 4 }, 2},
		"it is a sealed part":      {func(s *command.Summary) { s.Segments = 2 }, 2},
	} {
		var m model
		for range 3 {
			m.upload(10)
		}
		c.third(&m.objects[2])
		g, _, _ := nextGroup(slices.Values(m.objects), limits{bytes: 1000, spanMs: 10 * hour})
		if len(g.objects) != c.want {
			t.Errorf("%s: a group of %d instead of %d", name, len(g.objects), c.want)
		}
	}
}

func TestImportedHistoryIsMergedByTheWeek(t *testing.T) {
	var m model
	for i := range 52 * 7 * 24 {
		m.upload(10)
		m.objects[i].FirstAppendedAt, m.objects[i].LastAppendedAt = tenYears*hour, tenYears*hour
	}
	m.merge(forEver)
	if len(m.objects) != 52 {
		t.Errorf("a year has become %d objects", len(m.objects))
	}
}

func TestLimitsFollowTheTopic(t *testing.T) {
	const week = 168 * hour
	for _, c := range []struct {
		topic map[string]string
		want  limits
	}{
		{map[string]string{}, limits{64 << 20, week / 32}},
		{map[string]string{"retention.ms": "-1"}, forEver},
		{map[string]string{"retention.ms": "0"}, limits{}},
		{map[string]string{"retention.bytes": "32000"}, limits{1000, week / 32}},
		{map[string]string{"segment.bytes": "2000000"}, limits{2_000_000, week / 32}},
		{map[string]string{"cleanup.policy": "compact"}, forEver},
		{map[string]string{"cleanup.policy": "compact", "min.compaction.lag.ms": "3200"}, limits{64 << 20, 100}},
		{map[string]string{"remote.log.copy.disable": "true"}, limits{}},
	} {
		c.topic["remote.storage.enable"] = "true"
		cfg, err := settings.ResolveTopic(c.topic, settings.NoBroker)
		if got := limitsOf(&cfg, 64<<20); got != c.want || err != nil || limitsOf(&cfg, 0) != (limits{}) {
			t.Errorf("%v: %+v instead of %+v: %v", c.topic, got, c.want, err)
		}
	}
}
