package api

import (
	"time"

	"github.com/firnlog/firn/broker/wire"
)

// withinLogin caps a fetch's wait at the end of the SASL session. The fetch could otherwise return records written long
// after the session has expired.
func withinLogin(conn *wire.Conn, wait time.Duration) time.Duration {
	if ends := conn.SessionEnds(); !ends.IsZero() {
		return min(wait, max(time.Until(ends), 0))
	}
	return wait
}
