package history

import (
	"testing"

	"github.com/firnlog/firn/internal/testing/released"
)

func TestReleasedRPCFieldsStay(t *testing.T) {
	released.CheckRPC(t, dropRPC)
	released.CheckRPC(t, packRPC)
	released.CheckRPC(t, verifyRPC)
	released.CheckRPC(t, coverageRPC)
}
