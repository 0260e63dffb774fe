package server

import (
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/network"
)

func TestMemoryIsReservedInAdvanceOnlyForTwiceThePreviousRequest(t *testing.T) {
	const previous = 1 << 20
	for claimed, reserved := range map[uint32]bool{previous: true, 3 * previous: false} {
		synctest.Test(t, func(t *testing.T) {
			server := start(t, network.NewMemory(), echo)
			client := server.dial()
			client.send(requestOf(wire.KeyProduce, 9, 1, make([]byte, previous)...))
			client.expect(1)
			client.send(lengthPrefix(claimed, 0, 0, 0, 9, 0, 0, 0, 2, 0, 0))
			synctest.Wait()
			if got := server.pool.InUseBytes(); got >= previous != reserved {
				t.Errorf("%d bytes are reserved for a claim of %d", got, claimed)
			}
			client.expectClosed()
		})
	}
}
