package wire

import (
	"bytes"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestRaiseThrottleChangesThatFieldAlone(t *testing.T) {
	for key := KeyFetch; key <= kmsg.MaxKey; key++ {
		body := kmsg.ResponseForKey(key)
		throttling, ok := body.(kmsg.SetThrottleResponse)
		if _, served := LookupAPI(key); !ok || !served {
			continue
		}
		last := key == KeyApiVersions || key >= KeyCreateDelegationToken && key <= KeyDescribeDelegationToken
		for version := range body.MaxVersion() + 1 {
			throttling.SetThrottle(7)
			got := EncodeResponse(version, 1, body)
			got.RaiseThrottle(key, version, time.Second-time.Microsecond)
			got.RaiseThrottle(key, version, -time.Second)
			if !last {
				throttling.SetThrottle(1000)
			}
			want := EncodeResponse(version, 1, body)
			if !bytes.Equal(got.chunks[0].Bytes, want.chunks[0].Bytes) || got.Throttle() != time.Second {
				t.Errorf("%s v%d: %x, %v", kmsg.NameForKey(key), version, got.chunks[0].Bytes, got.Throttle())
			}
		}
	}
	for version := int16(3); version <= 13; version++ {
		response := &ProduceResponse{Topics: []ProduceTopicResponse{{Name: "a", Partitions: make([]ProducePartitionResponse, 2)}}}
		got := EncodeProduceResponse(version, 1, response)
		got.RaiseThrottle(KeyProduce, version, time.Second)
		response.ThrottleMs = 1000
		if !bytes.Equal(got.chunks[0].Bytes, EncodeProduceResponse(version, 1, response).chunks[0].Bytes) {
			t.Errorf("Produce v%d: %x", version, got.chunks[0].Bytes)
		}
	}
}
