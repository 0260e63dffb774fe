//go:build integration

package erasure

import (
	"testing"

	"github.com/firnlog/firn/integration/testbed"
)

func TestMain(m *testing.M) { testbed.Main(m) }
