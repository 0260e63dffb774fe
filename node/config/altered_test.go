package config

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/firnlog/firn/broker/group/consumer"
	"github.com/firnlog/firn/internal/settings"
)

// TestOnlyWhatMayChangeIsAltered: a value that was stored for any other setting leaves a running node as it is.
func TestOnlyWhatMayChangeIsAltered(t *testing.T) {
	defaults := Defaults()
	for name, value := range changed() {
		altered, notes := Altered(defaults, map[string]string{name: value})
		if len(notes) > 0 {
			t.Errorf("%s=%s: %q", name, value, notes)
		}
		setting, _ := settings.LookupBroker(name)
		if setting.ReadOnly && !cmp.Equal(altered, defaults, cmpopts.IgnoreFields(Config{}, "Settings")) {
			t.Errorf("%s is read at the start only, and altered: %s", name, cmp.Diff(defaults.Server, altered.Server))
		}
	}
}

const noNumber = "must be a whole number of type LONG (-9223372036854775808 to 9223372036854775807)"

func TestAlteredSettings(t *testing.T) {
	start := set(t, "remote.log.reader.threads=4", "max.connections.per.ip.overrides=192.0.2.1:5")
	altered, notes := Altered(start,
		map[string]string{"remote.log.reader.threads": "6", "remote.fetch.max.wait.ms": "700", "log.cleaner.threads": "0"},
		map[string]string{"remote.log.reader.threads": "8", "remote.list.offsets.request.timeout.ms": "soon",
			"max.connections.per.ip": "1", "max.connections.per.ip.overrides": ""})
	want := start
	want.Cleaner.Standby = false
	want.Tier.FetchConcurrency, want.Tier.FetchMaxWait = 8, 700*time.Millisecond
	want.Server.MaxConnectionsPerIP, want.Server.MaxConnectionsPerIPOverrides = 2, nil
	if diff := cmp.Diff(want, altered, cmpopts.IgnoreFields(Config{}, "Settings"), cmpopts.EquateEmpty()); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]string{
		"log.cleaner.threads=0 would lock out clients or stop the broker: using 1 instead",
		"remote.list.offsets.request.timeout.ms=soon is no longer valid and is ignored: " + noNumber,
		"max.connections.per.ip=1 would lock out every client: using 2 instead",
	}, notes); diff != "" {
		t.Error(diff)
	}
	if start.Tier.FetchConcurrency != 4 || start.Server.MaxConnectionsPerIPOverrides["192.0.2.1"] != 5 {
		t.Errorf("what the node was started with has changed: %+v", start)
	}
}

func TestIntervalsOfAGroupKeepToTheBounds(t *testing.T) {
	all := Defaults().GroupIntervals
	all.Default.Assignment = all.Max.Assignment + time.Second // altered before the bound came down
	var unfit []string
	got := IntervalsOfGroup(all, map[string]string{
		"consumer.session.timeout.ms": "1", "consumer.heartbeat.interval.ms": "often", "share.session.timeout.ms": "5",
	}, func(setting string, err error) { unfit = append(unfit, setting+": "+err.Error()) })
	want := consumer.Intervals{
		Session: all.Min.Session, Heartbeat: all.Default.Heartbeat, Assignment: all.Default.Assignment,
	}
	if got != want || strings.Join(unfit, "\n") != "consumer.heartbeat.interval.ms: "+noNumber {
		t.Errorf("%+v, not %+v, and %q", got, want, unfit)
	}
}
