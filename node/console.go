package node

import (
	"github.com/firnlog/firn/broker/admin/call"
)

// consoleRoutes are the calls of the JSON API that the packages beside broker/admin serve.
func consoleRoutes() []call.Route {
	return nil
}
