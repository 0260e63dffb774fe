package repair

import (
	"testing"

	"github.com/firnlog/firn/internal/testing/released"
)

func TestReleasedRPCFieldsStay(t *testing.T) {
	released.CheckRPC(t, damagedRPC)
	released.CheckRPC(t, recordsRPC)
}
