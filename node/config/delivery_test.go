package config

import (
	"testing"
	"time"

	"github.com/firnlog/firn/internal/settings"
)

func TestDeliverySettingsOfAGroupStayWithinTheBounds(t *testing.T) {
	delivery := Defaults().Delivery
	got := delivery.OfGroup(map[string]string{
		"share.record.lock.duration.ms": "1000", "share.delivery.count.limit": "25", "share.partition.max.record.locks": "300",
		"share.isolation.level": "read_committed", "share.renew.acknowledge.enable": "FALSE",
	})
	want := settings.Delivery{LockDuration: 15 * time.Second, CountLimit: 10, MaxLocks: 300, ReadCommitted: true, ForbidRenew: true}
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
