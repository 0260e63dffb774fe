//go:build integration

package link

import (
	"testing"

	"github.com/firnlog/firn/integration/testbed"
)

func TestMain(m *testing.M) {
	testbed.CollectLessOften()
	m.Run()
}
