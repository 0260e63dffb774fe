package window

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/sharestate"
)

const logEnd = 60

// model has one cell for each offset, beside the window that it checks.
type model struct {
	window  *Window
	rules   settings.Delivery
	now     time.Duration
	batches []Batch
	cells   [logEnd]cell
	end     int64
	writes  []sharestate.State
}

func (m *model) start() int64 {
	start := int64(0)
	for start < logEnd && m.cells[start].phase == done {
		start++
	}
	return start
}

func (m *model) fail(c *cell, rejected bool) {
	switch {
	case !rejected && c.count < m.rules.CountLimit:
		*c = cell{count: c.count}
	case m.rules.DeadLetterTopic == "":
		*c = cell{phase: done}
	default:
		*c = cell{phase: dying, count: c.count, rejected: rejected}
	}
}

func drawOwner(t *rapid.T) Owner { return Owner(rapid.IntRange(1, 2).Draw(t, "owner")) }

func (m *model) acquire(t *rapid.T) {
	request := Request{
		Owner: drawOwner(t), Now: m.now, Exact: rapid.Bool().Draw(t, "exact"),
		MaxRecords: rapid.Int64Range(1, 12).Draw(t, "records"), BatchSize: rapid.Int64Range(0, 8).Draw(t, "batch size"),
	}
	room, lowest := int64(m.rules.MaxLocks), int64(slices.IndexFunc(m.cells[:], func(c cell) bool { return c.phase == available }))
	for _, c := range m.cells[:m.end] {
		if c.phase != done {
			room--
		}
	}
	wanted := m.window.Want(request.MaxRecords, logEnd, &m.rules)
	if possible := lowest >= 0 && (lowest < m.end || room > 0); possible != (wanted.Records > 0) || possible && wanted.Start != lowest {
		t.Fatalf("wants %+v with room for %d and offset %d available", wanted, room, lowest)
	}
	if wanted.Records == 0 {
		return
	}
	read := Read{Start: lowest, End: logEnd, Batches: slices.DeleteFunc(slices.Clone(m.batches), func(b Batch) bool { return b.End <= lowest })}
	if n := rapid.IntRange(1, 8).Draw(t, "batches"); n < len(read.Batches) {
		read.Batches, read.End = read.Batches[:n], read.Batches[n-1].End
	}
	result := m.window.Acquire(read, request, &m.rules)
	var got, want []Range
	for _, r := range result.Ranges {
		got = extend(got, r)
	}
	suspect := func(c cell) bool { return c.count >= 2 && 2*c.count >= m.rules.CountLimit }
	taken, lastBatch, full := int64(0), -1, room <= 0
	for offset := lowest; offset < read.End; offset++ {
		c, fresh := &m.cells[offset], offset >= m.end
		batch := slices.IndexFunc(m.batches, func(b Batch) bool { return b.Start <= offset && offset < b.End })
		if c.phase != available {
			continue
		}
		if batch < 0 {
			*c, m.end = cell{phase: done}, max(m.end, offset+1)
			continue
		}
		if taken == 0 && (suspect(*c) != result.Suspect || result.Suspect && c.count+1 == m.rules.CountLimit && result.Records != 1) {
			t.Fatalf("acquired %+v from %+v", result, c)
		}
		rounds := !request.Exact && !result.Suspect && batch == lastBatch
		if !rounds && (taken >= request.MaxRecords || fresh && room <= 0) || fresh && full ||
			taken > 0 && (suspect(*c) != result.Suspect || result.Suspect && taken == result.Records) {
			break
		}
		*c = cell{phase: acquired, count: c.count + 1, owner: request.Owner, deadline: m.now + m.rules.LockDuration}
		want, taken, lastBatch = extend(want, Range{offset, offset + 1, c.count}), taken+1, batch
		if fresh {
			room, m.end = room-1, offset+1
		}
	}
	if !slices.Equal(got, want) || result.Records != taken {
		t.Fatalf("acquired %+v, want %v", result, want)
	}
}

func (m *model) acknowledge(t *rapid.T) {
	first := rapid.Int64Range(max(m.start()-1, 0), m.end).Draw(t, "first")
	types, owner := rapid.SliceOfN(rapid.Int8Range(Gap, Renew), 1, 4).Draw(t, "types"), drawOwner(t)
	last := first + int64(len(types)) - 1
	if rapid.Bool().Draw(t, "uniform") {
		types = types[:1]
	}
	next, want := m.cells, kafka.None
	if last >= m.end {
		want = kafka.InvalidRequest
	}
	for offset := max(first, m.start()); offset <= last && want == kafka.None; offset++ {
		switch c, kind := &next[offset], types[int(offset-first)%len(types)]; {
		case c.owner != owner:
			want = kafka.InvalidRecordState
		case kind == Renew:
			c.deadline = m.now + m.rules.LockDuration
		case kind == Release || kind == Reject:
			m.fail(c, kind == Reject)
		default:
			*c = cell{phase: done}
		}
	}
	if err := m.window.Acknowledge(owner, []Acknowledgement{{first, last, types}}, m.now, &m.rules); kafka.CodeOf(err) != want {
		t.Fatalf("got %v, want %v", err, want)
	}
	if want == kafka.None {
		m.cells = next
	}
}

func (m *model) failIf(match func(cell) bool) {
	for i, c := range m.cells {
		if c.phase == acquired && match(c) {
			m.fail(&m.cells[i], false)
		}
	}
}

// failOver continues from what a coordinator makes of all writes, repeated and in any order.
func (m *model) failOver(t *rapid.T) {
	var stored sharestate.State
	for _, write := range rapid.Permutation(slices.Repeat(m.writes, 2)).Draw(t, "writes") {
		var err error
		if stored, err = stored.Merge(write.Start, write.Ranges); err != nil {
			t.Fatal(err)
		}
	}
	m.window, m.writes, m.end = New(stored.Start, stored.Ranges), nil, stored.End()
	for i, c := range m.cells {
		m.cells[i].rejected = false
		if c.phase == acquired {
			m.cells[i] = cell{count: c.count - 1}
		}
	}
}

func (m *model) check(t *rapid.T) {
	w := m.window
	if w.Start() != m.start() || w.end != m.end {
		t.Fatalf("the window is [%d, %d), want [%d, %d)", w.start, w.end, m.start(), m.end)
	}
	for offset := w.start; offset < logEnd; offset++ {
		var got cell
		if offset < w.end {
			got = w.from(offset)[0].cell
		}
		if got != m.cells[offset] {
			t.Fatalf("offset %d is %+v, want %+v", offset, got, m.cells[offset])
		}
	}
	m.writes = append(m.writes, sharestate.State{Start: w.Start(), Ranges: w.Stored()})
}

func TestWindowAgreesWithAModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &model{window: New(0, nil), rules: settings.Delivery{
			LockDuration: 3, CountLimit: rapid.Int16Range(2, 5).Draw(t, "limit"), MaxLocks: rapid.IntRange(3, 30).Draw(t, "locks"),
			DeadLetterTopic: rapid.SampledFrom([]string{"", "dlq"}).Draw(t, "dead letters"),
		}}
		for at := int64(0); at < logEnd; at = m.batches[len(m.batches)-1].End {
			m.batches = append(m.batches, Batch{at, min(at+rapid.Int64Range(1, 7).Draw(t, "size"), logEnd)})
		}
		t.Repeat(map[string]func(*rapid.T){
			"": m.check, "acquire": m.acquire, "acquire more": m.acquire, "fail over": m.failOver,
			"acknowledge": m.acknowledge, "acknowledge more": m.acknowledge,
			"wait": func(t *rapid.T) {
				m.now += time.Duration(rapid.IntRange(1, 3).Draw(t, "time"))
				m.window.Expire(m.now, &m.rules)
				m.failIf(func(c cell) bool { return c.deadline <= m.now })
			},
			"disconnect": func(t *rapid.T) {
				owner := drawOwner(t)
				m.window.ReleaseAll(owner, &m.rules)
				m.failIf(func(c cell) bool { return c.owner == owner })
			},
			"compact": func(t *rapid.T) {
				if i := rapid.IntRange(0, 20).Draw(t, "batch"); i < len(m.batches) {
					m.batches = slices.Delete(m.batches, i, i+1)
				}
			},
			"trim": func(t *rapid.T) {
				start := rapid.Int64Range(0, min(m.start()+3, logEnd)).Draw(t, "log start")
				m.window.Trim(start)
				m.end = max(m.end, int64(copy(m.cells[:], slices.Repeat([]cell{{phase: done}}, int(start)))))
			},
			"write letters": func(*rapid.T) {
				m.window.Finish(m.window.Dying(&m.rules))
				for i, c := range m.cells {
					if c.phase == dying {
						m.cells[i] = cell{phase: done}
					}
				}
			},
		})
	})
}

func TestAHoleCostsNoLock(t *testing.T) {
	w, rules := New(0, nil), &settings.Delivery{CountLimit: 5, MaxLocks: 3}
	read := Read{End: 1_000_010, Batches: []Batch{{0, 1}, {1_000_000, 1_000_010}}}
	got := w.Acquire(read, Request{MaxRecords: 10, Exact: true}, rules)
	if !slices.Equal(got.Ranges, []Range{{0, 1, 1}, {1_000_000, 1_000_002, 1}}) || len(w.Stored()) != 1 {
		t.Errorf("acquired %+v, stored %v", got, w.Stored())
	}
	w.ReleaseAll(0, rules)
	if wanted := w.Want(10, read.End, rules); wanted != (Wanted{End: 1, Records: 1, Again: true}) {
		t.Errorf("distant records are read together: %+v", wanted)
	}
}
