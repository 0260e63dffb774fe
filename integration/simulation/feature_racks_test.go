//go:build integration

package simulation

import "fmt"

// racks puts the brokers into one rack, so that leaders flush before they commit, or into several.
func racks(a *actor) {
	count := 1 + a.random.IntN(3)
	a.set("broker.rack=rack-0") // for brokers that join later
	for _, n := range a.brokers() {
		n.settings = append(n.settings, fmt.Sprint("broker.rack=rack-", n.id%count))
	}
}

// followerFetching lets consumers read from followers.
func followerFetching(a *actor) {
	a.set("replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector")
}
