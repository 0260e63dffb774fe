//go:build integration

package simulation

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// unregistration stops a broker, unregisters it, and starts it again with its disks.
func unregistration(e *episode) {
	if !e.maintain() {
		return
	}
	n := e.victim(e.brokers())
	if n == nil {
		return
	}
	e.shutDown(n)
	e.faults.replicasMoved.Store(true)
	response, err := operate[*kmsg.UnregisterBrokerResponse](e.actor, &kmsg.UnregisterBrokerRequest{BrokerID: int32(n.id)})
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	e.tracef("unregisters %v: %v", n, err)
	e.pause()
	n.start()
}
