package integration

import (
	"slices"
	"strings"
	"time"
)

// simulatedSession is the time after which a broker counts as gone, and a follower as out of sync.
const simulatedSession = time.Second

// strike has a fault happen to one node or two, while another one or the bucket is not at its best. A fault lasts for
// less than a session as well as for more.
func (s *simulation) strike() {
	s.t.Helper()
	pause := func() { time.Sleep(upTo(s.random, 3*simulatedSession)) }
	id := 1 + s.random.IntN(len(s.members))
	grave := s.oneOf(id, slices.Concat(s.bearable(id, pause), s.pairFaults(pause), s.upkeepFaults(id, pause),
		s.sickFaults(id, pause)))
	if strings.Contains(grave.name, "loses") {
		time.Sleep(time.Until(s.flushed))
		defer func() { s.flushed = time.Now().Add(1500 * time.Millisecond) }()
	}
	other := 1 + s.random.IntN(len(s.members))
	besides := s.nuisances(other, grave.do)
	if strings.Contains(grave.name, "its disk") {
		// A node on empty disks has to see the bucket before it joins. And a bad line may leave the lost replica the only one
		// in sync, so that an operator has to decide.
		besides = slices.DeleteFunc(besides, func(f fault) bool { return f.name == badLine })
	} else {
		besides = append(besides, s.bucketFaults(grave.do)...)
	}
	beside := besides[s.random.IntN(len(besides))]
	s.t.Logf("meanwhile node %d %s", other, beside.name)
	beside.do()
	time.Sleep(upTo(s.random, 2*simulatedSession))
}

// bearable are what may happen to nodes without a loss. If nobody waits for a disk, the last second is lost where all
// lose power.
func (s *simulation) bearable(id int, pause func()) []fault {
	all := s.running()
	faults := slices.DeleteFunc(s.nodeFaults(id, pause), func(f fault) bool {
		return f.name == allLosePower && durability(s.seed) == pageCaches
	})
	return append(faults,
		fault{"and all others are killed", func() { s.crash(loseNothing, all...); pause(); s.begin(all...) }},
		fault{"loses its volume without a reboot", func() { s.loseVolume(id); pause(); s.begin(id) }},
		fault{"loses its volume without a reboot, and all others are killed", func() {
			s.loseVolume(id)
			s.crash(loseNothing, s.running()...)
			pause()
			s.begin(all...)
		}})
}

// sickFaults last long enough for the node to hand over.
func (s *simulation) sickFaults(id int, pause func()) []fault {
	during := func(sick, healthy func()) func() {
		return func() { sick(); time.Sleep(3 * simulatedSession); pause(); healthy() }
	}
	m := s.members[id]
	return []fault{
		{"has a hung log disk", during(func() { m.hung.set(true, false) }, func() { m.hung.set(false, false) })},
		{"has a full disk", during(func() { m.disks.Files.SetFreeBytes(60_000) }, func() { m.disks.Files.SetFreeBytes(1 << 40) })},
	}
}

// pairFaults happen to both replicas of the topics that have two, one after the other. Never do both lose something.
func (s *simulation) pairFaults(pause func()) []fault {
	a, b := s.pair[0], s.pair[1] // the preferred leader and its follower
	longer := func() { time.Sleep(simulatedSession); pause() }
	return []fault{
		{"sees the line between the pair cut", func() { s.network.Partition(host(a), host(b)); longer(); s.heal() }},
		{"sees the pair's follower killed, and its leader when it is back", func() {
			s.crash(loseNothing, b)
			longer()
			s.crash(loseNothing, a)
			s.begin(b)
			pause()
			s.begin(a)
		}},
		{"sees that the pair's follower loses power, and its leader is killed before they meet", func() {
			s.crash(loseAllUnsynced, b)
			s.network.Partition(host(a), host(b))
			s.start(b)
			pause()
			s.crash(loseNothing, a)
			s.heal()
			pause()
			s.begin(a)
			s.ready(b)
		}},
		{"sees that the pair's follower stops, and its leader loses power", func() {
			s.stop(b)
			s.crash(loseAllUnsynced, a)
			pause()
			s.begin(a, b)
		}},
	}
}
