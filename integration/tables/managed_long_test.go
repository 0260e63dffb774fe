//go:build integration && long && linux

package tables

import "testing"

func TestLongManagedTablesSurviveKills(t *testing.T) { killExporters(t, 24) }
