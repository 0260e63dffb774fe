//go:build integration

package registry

import (
	"testing"

	"github.com/firnlog/firn/integration/testbed"
)

func TestMain(m *testing.M) { testbed.Main(m) }
