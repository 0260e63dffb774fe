//go:build integration

package tables

import "testing"

func TestInputsThatAreEasilyMisreadGiveTheRightValues(t *testing.T) {
	for _, function := range []string{"exports", "imports", "variants", "unknown_types", "encrypted"} {
		t.Run(function, func(t *testing.T) { withFirn(t).script("inputs.py", function) })
	}
}

func TestExportsOpenInFastparquet(t *testing.T) { withFirn(t).script("inputs.py", "fastparquet") }
