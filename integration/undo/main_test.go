//go:build integration

package undo

import (
	"testing"

	"github.com/firnlog/firn/integration/testbed"
)

func TestMain(m *testing.M) { testbed.Main(m) }
