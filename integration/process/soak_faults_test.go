//go:build integration && long

package process

import (
	"fmt"
	"net/http"
	"syscall"
	"time"
)

// survivor is the place of the node that is never restarted, since a restart would hide its leaks. It is still paused
// and cut off.
const survivor = 0

// soakFault begins a fault on a node, and returns the function that ends it.
type soakFault struct {
	name     string
	restarts bool // it spares the survivor
	noVictim bool
	begin    func(s *soak, victim int) (end func())
}

func soakFaults() []soakFault {
	return []soakFault{
		{name: "kill -9", restarts: true, begin: func(s *soak, victim int) func() {
			s.cluster.Nodes[victim].Kill()
			return func() { s.cluster.Start(victim) }
		}},
		{name: "kill -9 of two nodes", noVictim: true, begin: func(s *soak, _ int) func() {
			s.cluster.Nodes[1].Kill()
			s.cluster.Nodes[2].Kill()
			return func() {
				s.cluster.begin(1)
				s.cluster.Start(2)
				s.cluster.Nodes[1].AwaitReady()
			}
		}},
		{name: "clean restart", restarts: true, begin: func(s *soak, victim int) func() {
			s.cluster.Nodes[victim].Stop()
			return func() { s.cluster.Start(victim) }
		}},
		{name: "SIGSTOP", begin: func(s *soak, victim int) func() {
			pid := s.cluster.Nodes[victim].PID()
			orFail(s.t, syscall.Kill(pid, syscall.SIGSTOP))
			return func() { orFail(s.t, syscall.Kill(pid, syscall.SIGCONT)) }
		}},
		{name: "network cut", begin: func(s *soak, victim int) func() {
			s.cluster.proxy.cutOff(victim, s.random.IntN(2) == 0)
			return s.cluster.proxy.heal
		}},
		{name: "bucket outage", noVictim: true, begin: func(s *soak, _ int) func() {
			s.s3.Stop()
			return s.s3.Start
		}},
		{name: "lost bucket responses", noVictim: true, begin: func(s *soak, _ int) func() {
			requests := 0 // the proxy's lock is held
			s.bucket.Set(func(*http.Request) Fault {
				requests++
				return []Fault{{}, {performed: true, reset: true}, {status: http.StatusServiceUnavailable, code: "SlowDown"}}[requests%3]
			})
			return func() { s.bucket.Set(nil) }
		}},
		{name: "kill -9 of the link's source", noVictim: true, begin: func(s *soak, _ int) func() {
			s.source.Kill()
			return func() {
				s.source = Serve(s.t, Options{Dir: s.source.Dir, Set: []string{"listeners=PLAINTEXT://" + s.source.Kafka}})
			}
		}},
	}
}

// injectFaults starts a fault in each interval, or as soon as the cluster has recovered from the last one. Each kind
// comes once before any repeats. It samples the resources between the faults.
func (s *soak) injectFaults() (samples []resourceSample) {
	var deck []soakFault
	counts, began := map[string]int{}, time.Now()
	for number := 1; time.Since(began) < *soakFor && !s.t.Failed(); number++ {
		if len(deck) == 0 {
			deck = soakFaults()
			s.random.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
		}
		fault, next := deck[0], time.Now().Add(*soakInterval)
		deck = deck[1:]
		s.inject(number, fault)
		counts[fault.name]++
		for again := true; again; again = time.Now().Before(next) {
			samples = append(samples, s.sampleResources(time.Since(began)))
			<-time.After(min(*soakInterval/6, time.Until(next)))
		}
		s.logf("%v", samples[len(samples)-1])
		s.noteDamage()
	}
	s.logf("faults in %v: %v", time.Since(began).Round(time.Second), counts)
	return samples
}

// inject holds a fault for a tenth to a third of the interval, and waits until everything has recovered.
func (s *soak) inject(number int, fault soakFault) {
	victim, name := 0, fault.name
	if !fault.noVictim {
		role := []string{"leader", "controller", "follower"}[s.random.IntN(3)]
		if victim = s.find(role); victim == survivor && fault.restarts {
			victim, role = 1+s.random.IntN(2), "other node"
		}
		name = fmt.Sprintf("%s of node %d, the %s", name, victim+1, role)
	}
	length := time.Duration(float64(*soakInterval) * (0.1 + 0.23*s.random.Float64())).Round(time.Millisecond)
	s.logf("fault %d: %s, for %v", number, name, length)
	end := fault.begin(s, victim)
	<-time.After(length)
	end()
	ended := time.Now()
	s.awaitLoad()
	s.awaitFullISRs()
	s.awaitRestorePoint(ended)
}
