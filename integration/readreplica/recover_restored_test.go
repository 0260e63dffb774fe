package readreplica

import (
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
		h := w.newSource("r"+id, w.bucket)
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
func (w *world) restoreOrdersAndRecover(voter, survivor *host) {
	w.Helper()
	old := w.source.Image().ClusterID
	w.source.Stop()
	w.Must(voter.attachments().Detach(w.Ctx(), old.Hex()), voter.restoreTopic(old, "orders"))
	voter.start().Write("orders", 0, "b")
	settle()
	w.Equal("the new record is uploaded", voter.partition().Tier.End > 1, true)
	voter.Crash(machine.LoseNothing)
	survivor.Settings = append(survivor.Settings, asOnlyVoter("2")...)
	config, dependencies := survivor.Setup()
	_, err := firn.Recover(w.Ctx(), config, dependencies, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1}})
	w.Must(err)
	survivor.start()
	settle()
}

func TestMissedDetachIsRepeatedWithoutTheTopicThatWasRestoredFromTheSource(t *testing.T) {
	for _, prefix := range []string{"", "old."} {
		t.Run("prefix="+prefix, func(t *testing.T) {
			run(t, func(w *world) {
				voter, survivor := w.attachOrders(prefix)
				survivor.Stop()
				w.restoreOrdersAndRecover(voter, survivor)
				survivor.Write("orders", 0, "c")
				survivor.Commit("group", "orders", 0, 2)
				settle()
				w.Equal("attachments", len(survivor.Image().Attachments()), 0)
				time.Sleep(20 * time.Minute)
				w.Equal("topics", survivor.Topics(), "[orders]")
				w.Equal("records", survivor.values("orders"), "a b c")
				w.Equal("offsets", survivor.Committed("group"), "[orders-0@2]")
			})
		})
	}
}
