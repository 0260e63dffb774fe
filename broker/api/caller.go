package api

import (
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/wire"
)

func whoOf(conn *wire.Conn) audit.Who {
	return audit.Who{Principal: conn.Principal(), Address: audit.AddressOf(conn.Remote)}
}
