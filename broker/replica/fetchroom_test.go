package replica

import (
	"testing"

	"github.com/firnlog/firn/broker/storage"
)

func TestFetchRoomOfRemoteRecordsIsNotTakenByADiskRead(t *testing.T) {
	m, partitions := somePartitions(2)
	local, remote := partitions[0], partitions[1]
	f := &Fetch{
		manager: m, params: FetchParams{MaxBytes: 100}, beganCold: true,
		partitions: []FetchPartition{{Partition: local}, {Partition: remote}},
		cold:       map[*Partition]*pendingRead{local: {}, remote: {remote: true}},
	}
	if granted, _ := f.claim(remote, 60); !granted {
		t.Fatal("an empty response has no room")
	}
	for _, p := range partitions {
		f.coldDone(p, 1, storage.RemoteReadResult{Data: make([]byte, 60)}, nil)
	}
	results := make([]FetchResult, 2)
	f.addCold(results)
	if results[0].Size() != 0 || results[1].Size() != 60 {
		t.Errorf("the response has %d local and %d remote bytes", results[0].Size(), results[1].Size())
	}
}
