package heavy

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// model is a machine with one processor, on which work is sleep.
type model struct {
	*Budget
	others time.Duration // what live requests take whenever they are let in
	used   time.Duration
	passes int
}

func newModel() *model {
	m := &model{}
	m.Budget = New(Machine{
		Processors: 1,
		Busy:       func() time.Duration { return m.used },
		GiveWay: func() time.Duration {
			m.passes++
			m.work(m.others)
			return m.others
		},
	})
	return m
}

func (m *model) work(d time.Duration) {
	m.used += d
	time.Sleep(d)
}

func (m *model) live(bytes int) {
	m.BeginLive(bytes)
	m.EndLive()
}

func (m *model) steps(bytes int) (sizes []int) {
	for step := range m.Steps(make([]byte, bytes)) {
		sizes = append(sizes, len(step))
	}
	return sizes
}

func TestStepsAreSmallFromTheFirstLiveRequestToAMomentAfterTheLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel()
		const size = smallStep + 5
		before := m.steps(size)
		m.live(1)
		beside := m.steps(size)
		time.Sleep(liveFor)
		after := m.steps(size)
		if got, want := slices.Concat(before, beside, after), []int{size, smallStep, 5, size}; !slices.Equal(got, want) {
			t.Errorf("steps of %v, want %v", got, want)
		}
	})
}

func TestTheShareOfHeavyWork(t *testing.T) {
	const step = 50 * time.Microsecond
	for name, c := range map[string]struct {
		liveBytes   int // for each step
		others      time.Duration
		least, most int // percent of the time
	}{
		"all without live traffic":                 {0, 0, 100, 100},
		"not all that light traffic leaves":        {1, 0, 58, 62},
		"all that is left if it has to keep up":    {smallStep, 0, 100, 100},
		"a quarter if producers would take all":    {smallStep, 6 * time.Millisecond, 24, 26},
		"some if small requests would take it all": {1, 6 * time.Millisecond, 10, 15},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newModel()
				m.others = c.others
				began, worked := time.Now(), time.Duration(0)
				for ; time.Since(began) < time.Second; worked += step {
					if c.liveBytes > 0 {
						m.live(c.liveBytes)
					}
					m.Step(smallStep)
					m.work(step)
				}
				if got := int(100 * worked / time.Since(began)); got < c.least || got > c.most {
					t.Errorf("%d %% of the time, want %d to %d", got, c.least, c.most)
				}
				if want := time.Since(began) - worked; m.Yielded() != want {
					t.Errorf("it is said to have stood back for %v of %v", m.Yielded(), want)
				}
			})
		})
	}
}

func TestRequestsGetInAfterEachSmallStepAndEachLargeTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel()
		for _, want := range []int{20, 100} {
			m.passes = 0
			for range 100 {
				m.Yield()
				m.work(largeTurn / 5)
			}
			if m.passes != want {
				t.Errorf("requests got in %d times, want %d", m.passes, want)
			}
			m.live(1)
		}
	})
}

func TestAnAppendThatHangsSlowsHeavyWorkAndDoesNotStopIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel()
		m.BeginLive(1)
		m.Yield()
		if m.Yielded() != appendTime {
			t.Errorf("it has stood back for %v", m.Yielded())
		}
	})
}

func TestStepsDoNotAllocate(t *testing.T) {
	machine, release := ThisMachine()
	defer release()
	b, data := New(machine), make([]byte, 4*smallStep)
	if allocs := testing.AllocsPerRun(100, func() {
		b.BeginLive(len(data))
		b.EndLive()
		for range b.Steps(data) {
			machine.GiveWay()
		}
	}); allocs > 0 {
		t.Errorf("%v allocations", allocs)
	}
}

func TestAStepWaitsOnceForAStepThatLostItsProcessorInSendfile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel()
		wait := func() time.Duration {
			began := time.Now()
			m.Yield()
			return time.Since(began)
		}
		before := wait()
		m.BeginSend()
		during := wait() // within the turn that has just begun
		m.EndSend()
		if after := wait(); before != 0 || during != sendTime || after != 0 {
			t.Errorf("a step waited %v before, %v during and %v after a send", before, during, after)
		}
	})
}
