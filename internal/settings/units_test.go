package settings

import (
	"strings"
	"testing"
)

func TestUnitsBecomePlainNumbers(t *testing.T) {
	for setting, want := range map[string]string{
		"retention.ms=1y": "31622400000", "retention.ms=4y1ms": "126230400001",
		"retention.ms=7y": "220924800000", "retention.ms=1h30m": "5400000", "retention.ms=1.5d": "129600000",
		"retention.ms=010s": "10000", "retention.ms=0.1ms": "1", "retention.ms=2 w": "1209600000",
		"segment.bytes=256MiB": "268435456", "retention.bytes=2tb": "2199023255552", "segment.bytes=1m": "1048576",
		"leader.replication.throttled.rate=1k": "1024",
		"retention.ms=-1":                      "-1", "retention.ms=5": "5", "retention.ms=soon": "soon", "firn.export.table=7y": "7y",
		"log.retention.hours=1d": "24", "offsets.retention.minutes=2h": "120", "quota.window.size.seconds=1m": "60",
		"log.cleaner.io.max.bytes.per.second=1.0E7": "1.0E7", "log.cleaner.io.max.bytes.per.second=1MiB": "1048576",
		"retention.ms=7 days": "604800000", "retention.ms=-1ms": "-1ms",
		// Errors:
		"retention.ms=6M": "", "retention.ms=6mo": "", "retention.ms=1GiB": "", "retention.ms=1h30": "",
		"retention.ms=1,5d": "", "retention.ms=999999999y": "", "retention.bytes=7d": "", "retention.ms=1e3": "",
		"log.retention.hours=90m": "",
	} {
		name, value, _ := strings.Cut(setting, "=")
		if got, err := PlainNumber(name, value); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: %q, %v, want %q", setting, got, err, want)
		}
	}
}

func TestUnitsOfTenYearsAreTheLongestUndoPeriod(t *testing.T) {
	for period, valid := range map[string]bool{"10y": true, "10y1ms": false} {
		ms, _ := PlainNumber(UndoMs, period)
		if err := CheckTopic(map[string]string{UndoMs: ms}); (err == nil) != valid {
			t.Errorf("%s: %v", period, err)
		}
	}
}
