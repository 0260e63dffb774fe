//go:build integration

package recovery

import (
	"testing"

	"github.com/firnlog/firn/integration/testbed"
)

func TestMain(m *testing.M) { testbed.Main(m) }
