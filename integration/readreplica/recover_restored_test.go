//go:build integration

package readreplica

import (
	"fmt"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/attach"
)

// attachOrders starts the only voter 1 and the broker 2, which attach the source and share its bucket.
func (w *world) attachOrders(prefix string) (voter, survivor *host) {
	w.orders("a")
	member := func(id string) *host {
		h := w.newNeighbour("r" + id)
		h.Settings = append(h.Settings, "node.id="+id, "controller.quorum.voters=1@r1:9093", "process.roles=broker",
			"controller.listener.names=CONTROLLER",
			"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT")
		return h
	}
	voter, survivor = member("1"), member("2")
	voter.Settings = append(voter.Settings, asOnlyVoter("1")...)
	_, err := voter.start().attachments().Attach(w.Ctx(), attach.Request{URL: sourceURL, Prefix: prefix})
	w.Must(err)
	survivor.start()
	settle()
	w.Equal("attached topics", survivor.Topics(), []string{prefix + "orders"})
	return voter, survivor
}

// restoreOrdersAndRecover restores the topic into the voter, uploads the record b, and recovers the stopped survivor.
// It returns the offsets of b and of the next record.
func (w *world) restoreOrdersAndRecover(voter, survivor *host) (uploaded, next int64) {
	w.Helper()
	old := w.source.Image().ClusterID
	w.source.Stop()
	w.Must(voter.attachments().Detach(w.Ctx(), old.Hex()), voter.restoreTopic(old, "orders"))
	uploaded = voter.start().partition().Tier.Ceiling
	voter.Write("orders", 0, "b")
	settle()
	w.Equal("remote end", voter.partition().Tier.End, uploaded+1)
	voter.Crash(machine.LoseNothing)
	survivor.Settings = append(survivor.Settings, asOnlyVoter("2")...)
	config, dependencies := survivor.Setup()
	options := firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1}}
	report, err := firn.Recover(w.Ctx(), config, dependencies, options)
	w.Must(err)
	if len(report.Gaps) != 1 || report.Gaps[0].Ceiling <= uploaded+1 {
		w.Fatalf("the gaps after offset %d are %+v", uploaded, report.Gaps)
	}
	survivor.start()
	settle()
	return uploaded, report.Gaps[0].Ceiling
}

//suite:compat
func TestMissedDetachIsRepeatedWithoutTheTopicThatWasRestoredFromTheSource(t *testing.T) {
	for _, prefix := range []string{"", "old."} {
		t.Run("prefix="+prefix, func(t *testing.T) {
			run(t, func(w *world) {
				voter, survivor := w.attachOrders(prefix)
				survivor.Stop()
				uploaded, next := w.restoreOrdersAndRecover(voter, survivor)
				survivor.Write("orders", 0, "c")
				survivor.Commit("group", "orders", 0, 2)
				settle()
				w.Equal("attachments", len(survivor.Image().Attachments()), 0)
				time.Sleep(20 * time.Minute)
				w.Equal("topics", survivor.Topics(), "[orders]")
				w.Equal("records", survivor.Read("orders"), fmt.Sprintf("0:a %d:b %d:c", uploaded, next))
				w.Equal("offsets", survivor.Committed("group"), "[orders-0@2]")
			})
		})
	}
}
