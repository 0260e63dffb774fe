//go:build integration

package repair

import (
	"testing"

	"github.com/firnlog/firn/integration/testbed"
)

func TestMain(m *testing.M) { testbed.Main(m) }
