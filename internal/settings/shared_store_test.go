package settings

import (
	"errors"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
)

func TestSeveralNodesNeedASharedStoreForTieredTopics(t *testing.T) {
	given := func(name string) (string, bool) { return "s3://bucket", name == "firn.object.store" }
	standIn := func(string) (string, bool) { return "file:///data/bucket", false }
	tiered, plain := map[string]string{"remote.storage.enable": "TRUE"}, map[string]string{"retention.ms": "5"}
	for name, test := range map[string]struct {
		before, after map[string]string
		broker        BrokerLookup
		nodes         int
		rejected      bool
	}{
		"a node alone":               {plain, tiered, standIn, 1, false},
		"several with a store":       {plain, tiered, given, 3, false},
		"several without":            {plain, tiered, standIn, 3, true},
		"a new topic":                {nil, tiered, standIn, 2, true},
		"a topic that is not tiered": {plain, plain, standIn, 3, false},
		"one that was tiered before": {tiered, tiered, standIn, 3, false},
	} {
		err := CheckSharedStore(test.before, test.after, test.broker, test.nodes)
		if (err != nil) != test.rejected {
			t.Errorf("%s: %v", name, err)
		}
		if err != nil && (!errors.Is(err, kafka.InvalidConfig) || !strings.Contains(err.Error(), "set firn.object.store")) {
			t.Errorf("%s: %v does not show the way out", name, err)
		}
	}
}
