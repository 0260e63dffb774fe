package cli

import (
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/settings"
)

func TestSettingValueConvertsUnits(t *testing.T) {
	for setting, want := range map[string]string{
		"retention.ms=1y": "31622400000", "retention.ms=4y1ms": "126230400001",
		"retention.ms=7y": "220924800000", "retention.ms=1h30m": "5400000", "retention.ms=1.5d": "129600000",
		"retention.ms=010s": "10000", "retention.ms=0.1ms": "1", "retention.ms=2 w": "1209600000",
		"segment.bytes=256MiB": "268435456", "retention.bytes=2tb": "2199023255552", "segment.bytes=1m": "1048576",
		"leader.replication.throttled.rate=1k": "1024",
		"retention.ms=-1":                      "-1", "retention.ms=5": "5", "retention.ms=soon": "soon", "firn.export.table=7y": "7y",
		"log.retention.hours=1d": "1d",
		// Errors:
		"retention.ms=6M": "", "retention.ms=6mo": "", "retention.ms=1GiB": "", "retention.ms=1h30": "",
		"retention.ms=1,5d": "", "retention.ms=999999999y": "", "retention.bytes=7d": "", "retention.ms=1e3": "",
	} {
		name, value, _ := strings.Cut(setting, "=")
		if got, err := SettingValue(name, value); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: %q, %v, want %q", setting, got, err, want)
		}
	}
}

func TestSettingValueOfTenYearsIsTheLongestUndoPeriod(t *testing.T) {
	for period, valid := range map[string]bool{"10y": true, "10y1ms": false} {
		ms, _ := SettingValue(settings.UndoMs, period)
		if err := settings.CheckTopic(map[string]string{settings.UndoMs: ms}); (err == nil) != valid {
			t.Errorf("%s: %v", period, err)
		}
	}
}
