package node

import "testing"

func TestTheDemoStartsInAStoreWithTheRecordsOfEarlierRuns(t *testing.T) {
	cfg, err := configForDemo(t.TempDir(), "file://"+t.TempDir())
	if err != nil || cfg.Tier.RefuseOccupied {
		t.Errorf("the demo's broker refuses an occupied prefix: %t, %v", cfg.Tier.RefuseOccupied, err)
	}
}
