package api

import (
	"time"

	"github.com/firnlog/firn/broker/wire"
)

// withinLogin ends the wait of a fetch with the client's login. It could else bring records written weeks after that.
func withinLogin(conn *wire.Conn, wait time.Duration) time.Duration {
	if ends := conn.SessionEnds(); !ends.IsZero() {
		return min(wait, max(time.Until(ends), 0))
	}
	return wait
}
