package survey

import (
	"testing"

	"github.com/firnlog/firn/admin/health"
)

func TestReportChecksAFullerMetadataVolumeOfTheSameSize(t *testing.T) {
	logs := health.Disk{Total: 100 << 30, Free: 50 << 30}
	for metadata, want := range map[health.Disk]bool{
		logs: true,
		{Total: logs.Total, Free: logs.Free - 1<<20}: true, // a write between the two measurements
		{Total: logs.Total, Free: 1 << 20}:           false,
		{Total: 60 << 30, Free: logs.Free}:           false,
	} {
		if got := standsFor(logs, metadata); got != want {
			t.Errorf("%+v: %t, want %t", metadata, got, want)
		}
	}
}
