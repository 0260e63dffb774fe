package checkpoint

import (
	"encoding/hex"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/sharestate"
)

func TestShareStateEncodingIsStable(t *testing.T) {
	s := shard{groups: []Group{{Name: "g"}, {Name: "q", Shares: []sharestate.Partition{{
		TopicIDPartition: kafka.TopicIDPartition{ID: kafka.TopicID{0xab}, Partition: 1}, State: sharestate.State{Start: 3},
	}}}}}
	const want = "00" + "01" + "ab000000000000000000000000000000" + "02" + "07" + "00000000000600"
	if got := hex.EncodeToString(s.appendShares(nil)); got != want {
		t.Errorf("encoded as %s", got)
	}
}
