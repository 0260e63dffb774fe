//go:build integration

package simulation

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// A seed that has not drawn the part "losses" is strict: its faults stay within the guarantees, and nothing may be
// lost. This file keeps them from overlapping in ways that would permit a loss.

// overlap says what a fault may overlap with in a strict seed.
type overlap int

const (
	ordinary   overlap = iota // all faults but the destroying ones
	gentle                    // all faults: it leaves the nodes and their network alone
	destroying                // only gentle faults: the guarantees cover the loss of a disk only as a single failure
)

// onlyFault is claimed by a destroying fault of a strict seed.
const onlyFault = "only fault"

// admit waits until an episode may begin, and reports false if it has to be left out.
func (e *episode) admit(kind overlap) bool {
	switch {
	case !e.strict || kind == gentle:
		return true
	case kind == destroying:
		return e.excludeOthers()
	}
	for !e.beginOrdinary() {
		if _, lasting := e.permanentFaults(); len(lasting) > 0 {
			return false
		}
		time.Sleep(between(e.random, e.session, 3*e.session))
	}
	return true
}

func (e *episode) beginOrdinary() bool {
	e.faults.mu.Lock()
	defer e.faults.mu.Unlock()
	e.counted = !e.faults.claimed[onlyFault]
	if e.counted {
		e.faults.ordinary++
	}
	return e.counted
}

// excludeOthers keeps ordinary faults and reassignments from beginning, and waits until the cluster has recovered from
// those that have begun.
func (e *episode) excludeOthers() bool {
	if !e.soon(func() bool { return e.claim(maintenance, onlyFault) }) || holdsWithin(60*e.session, func() error {
		e.faults.mu.Lock()
		defer e.faults.mu.Unlock()
		if e.faults.ordinary > 0 {
			return errors.New("other faults are in force")
		}
		return nil
	}) != nil {
		return false
	}
	time.Sleep(2 * e.session) // the metadata shows their last effects
	return e.soon(func() bool {
		return !slices.ContainsFunc(e.nodes(), func(n *node) bool { return n.serving() == nil }) &&
			!slices.ContainsFunc(e.placements(), placement.Moving) && e.replicated() == nil
	})
}

func (s *simulation) isClaimed(thing any) bool {
	s.faults.mu.Lock()
	defer s.faults.mu.Unlock()
	return s.faults.claimed[thing]
}

// bears reports whether the guarantees keep all committed records of a partition if a replica is damaged now.
func (h *history) bears(id kafka.BrokerID, d *damage) bool {
	earlier := h.damaged[id]
	defer func() {
		h.damaged[id] = earlier
		if earlier == nil {
			delete(h.damaged, id)
		}
	}()
	h.damaged[id] = d
	if _, lost := h.lostEverywhere(id); lost {
		return false
	}
	// Any of these may yet be killed, and then be compared with a remounted replica.
	awaited := slices.Concat(h.spec.ISR, h.spec.Eligible, h.spec.Witnesses)
	return !slices.ContainsFunc(awaited, func(one kafka.BrokerID) bool {
		return h.mayBothLack(h.spec, one, awaited)
	})
}

// needsLogs is false for a deleted topic, unless its last upload is pending.
func (h *history) needsLogs() bool {
	_, live := h.model.newest.PartitionByID(h.id)
	deleted, kept := h.model.newest.Deleted(h.id.ID)
	return live || kept && deleted.Pending()
}

func TestAStrictSeedDamagesNoLastCopy(t *testing.T) {
	all, two := []kafka.BrokerID{1, 2, 3}, []kafka.BrokerID{1, 2}
	for name, c := range map[string]struct {
		isr, witnesses []kafka.BrokerID
		earlier        map[kafka.BrokerID]*damage
		kind           lossKind
		borne          bool
	}{
		"one of two loses its disk":           {two, nil, nil, lostDisk, true},
		"the only one loses power":            {two[:1], nil, nil, lostUnflushed, false},
		"both lose power":                     {two, nil, map[kafka.BrokerID]*damage{2: {}}, lostUnflushed, false},
		"two of three lose power":             {all, nil, map[kafka.BrokerID]*damage{2: {}}, lostUnflushed, true},
		"a remount among intact replicas":     {all, nil, nil, lostRemounted, true},
		"a remount after a power loss":        {all, nil, map[kafka.BrokerID]*damage{2: {}}, lostRemounted, false},
		"a remount after a replica fell back": {two, all[2:], nil, lostRemounted, false},
	} {
		h := new(model).newHistory("t", kafka.TopicIDPartition{})
		h.spec = &image.Partition{Replicas: all, ISR: c.isr, Witnesses: c.witnesses}
		if c.earlier != nil {
			h.damaged = c.earlier
		}
		if h.bears(1, &damage{kind: c.kind}) != c.borne || h.damaged[1] != nil {
			t.Errorf("%s: borne is %t, and the damage is %v", name, !c.borne, h.damaged)
		}
	}
}

func TestAStrictSeedRefusesOnlyTheExemptionsAboutLosses(t *testing.T) {
	var refused []string
	m := &newSimulation(plan{}, newTrace(nil, nil)).model
	m.refuse = func(what string) { refused = append(refused, what) }
	m.excuse("slow-reader", true)
	m.excuse("lost-key", false)
	m.excuse("lost-record", true)
	if got := fmt.Sprint(refused); got != "[it needs the exemption lost-record]" {
		t.Errorf("it refuses %s", got)
	}
}

func TestEveryFifthSeedHasLossesUnlessItsPartsDecide(t *testing.T) {
	strict := func(p plan) bool { return newSimulation(p, newTrace(nil, nil)).strict }
	for seed := range uint64(10) {
		if strict(plan{seed: seed}) != (seed%5 < 4) || strict(plan{seed: seed, with: []string{"restore"}}) ||
			!strict(plan{seed: seed, without: []string{"losses"}}) {
			t.Errorf("seed %d is of the wrong kind", seed)
		}
	}
}
