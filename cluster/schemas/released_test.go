package schemas

import (
	"testing"

	"github.com/firnlog/firn/internal/testing/released"
)

func TestReleasedRPCFieldsStay(t *testing.T) {
	released.CheckRPC(t, readRPC)
	released.CheckRPC(t, changeRPC)
}
