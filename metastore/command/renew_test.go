package command

import (
	"testing"

	"github.com/firnlog/firn/internal/kafka"
)

func sampleRenewal() RenewUpload {
	return RenewUpload{
		Partition: kafka.TopicIDPartition{ID: id(0x10), Partition: 3}, LeaderEpoch: 7, UploadID: id(0x90),
		ElapsedMs: 60_000, DeadlineMs: 960_000,
	}
}

func TestARenewalKeepsItsBytes(t *testing.T) {
	cmd := sampleRenewal()
	stored := checkGolden(t, "renew.golden", []string{cmd.Type().String()}, [][]byte{Encode(cmd)})
	if got, err := Decode(stored[0]); err != nil || got != cmd {
		t.Errorf("it reads back as %+v: %v", got, err)
	}
	if got := At(cmd, 1000).(RenewUpload); got.ElapsedMs != 1000 || got.DeadlineMs != 901_000 {
		t.Errorf("by the controller's clock it is %+v", got)
	}
}
