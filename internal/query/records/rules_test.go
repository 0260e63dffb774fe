package records

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestAnUnreadableRetentionIsTakenForAWeek(t *testing.T) {
	rules, now := AssumedRules(), time.Now()
	if err := rules.CheckAge("t", now.AddDate(0, 0, -6), now); err != nil {
		t.Error(err)
	}
	if err := rules.CheckAge("t", now.AddDate(0, 0, -8), now); !strings.Contains(fmt.Sprint(err), "DescribeConfigs") {
		t.Errorf("a record of eight days ago: %v", err)
	}
}
