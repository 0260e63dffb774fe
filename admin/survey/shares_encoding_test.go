package survey

import (
	"bytes"
	"encoding/gob"
	"slices"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/sharestate"
)

func TestTheEpochsOfAShareStateKeepTheirReleasedEncoding(t *testing.T) {
	type released struct{ Epoch, Offset int64 }
	tp := kafka.TopicPartition{Topic: "jobs"}
	var data bytes.Buffer
	share := Share{States: ShareStates{tp: {Lineage: []sharestate.EpochStart{{Epoch: 3, Offset: 50}}}}}
	if err := gob.NewEncoder(&data).Encode(share); err != nil {
		t.Fatal(err)
	}
	var got struct {
		States map[kafka.TopicPartition]struct{ Lineage []released }
	}
	err := gob.NewDecoder(&data).Decode(&got)
	if want := []released{{3, 50}}; !slices.Equal(got.States[tp].Lineage, want) || err != nil {
		t.Errorf("%+v, %v, want %+v", got.States, err, want)
	}
}
