package restore

import (
	"errors"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/tagged"
)

func TestDrillBesideAnOlderReleaseNeedsForce(t *testing.T) {
	older := responder{running: errStillRunning, sighting: tagged.ProbeIgnored}
	if err := judgeCopy(older, false); !errors.Is(err, errStillRunning) || !strings.Contains(err.Error(), "--force") {
		t.Errorf("without --force: %v", err)
	}
	if err := judgeCopy(older, true); err != nil {
		t.Errorf("with --force: %v", err)
	}
}
