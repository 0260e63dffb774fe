//go:build linux && integration

package main

import (
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/bench/report"
)

func TestAFailoverRunFailsUnlessEachRecordIsStoredOnce(t *testing.T) {
	p, began := &producer{name: "Java", metric: report.JavaWait}, time.Now().Add(-time.Second)
	p.read(strings.NewReader("1 2500000\nSLF4J: a message\n0 1000\n"))
	all := producers{p}
	if got := all.longestWaits(began)[report.JavaWait]; got != 2.5 {
		t.Errorf("the longest wait is %v", got)
	}
	for count, fails := range []bool{true, false, true} {
		if err := all.checkStored(map[string]int{"Java 0": 1, "Java 1": count}); (err != nil) != fails {
			t.Errorf("a record that is stored %d times: %v", count, err)
		}
	}
}
