package logfiles

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/firnlog/firn/tiering/checkpoint"
)

func TestADumpOmitsTheSecretForSalts(t *testing.T) {
	items := dumpedCheckpointObject("root", &checkpoint.Object{Root: &checkpoint.Root{
		SingleBrokerConfigs: map[string]map[string]string{"+0": {"scram.salt.secret": "hush"}, "0": {"a": "shown"}},
	}})
	encoded, err := json.Marshal(items)
	if text := fmt.Sprint(items, string(encoded)); err != nil || strings.Contains(text, "hush") || !strings.Contains(text, "shown") {
		t.Errorf("%s, %v", text, err)
	}
}
