package survey

import (
	"testing"

	"github.com/firnlog/firn/internal/testing/released"
)

func TestReleasedRPCFieldsStay(t *testing.T) {
	released.CheckRPC(t, logsRPC)
	released.CheckRPC(t, groupsRPC)
	released.CheckRPC(t, stampsRPC)
	released.CheckRPC(t, nodeRPC)
	released.CheckRPC(t, quotasRPC)
	released.CheckRPC(t, denialsRPC)
	released.CheckRPC(t, sealRPC)
	released.CheckRPC(t, leaderLogsRPC)
	released.CheckRPC(t, HealthRPC)
	released.CheckRPC(t, sharesRPC)
	released.CheckRPC(t, riskRPC)
	released.CheckRPC(t, ScrubRPC)
	released.CheckRPC(t, controllerRPC)
}
