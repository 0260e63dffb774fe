package brokerinfo

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/skip"
)

func TestALookupSurvivesTheWireAndMalformedOnesAreIgnored(t *testing.T) {
	want := skip.Lookup{From: 3, To: 9, DecodedKeys: true, Terms: []skip.Term{
		{Name: "key", Value: []byte{}}, {Name: "header:a", Value: []byte("b")},
	}}
	var partition kmsg.ListOffsetsRequestTopicPartition
	AskLookup(&partition, want)
	if got, asked := LookupAsked(&partition); !asked || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	whole := kafka.Tagged(&partition.UnknownTags, lookupTag)
	for size := range whole {
		partition.UnknownTags.Set(lookupTag, whole[:size])
		if got, asked := LookupAsked(&partition); asked && len(got.Terms) > 1 {
			t.Errorf("the first %d bytes yield %+v", size, got)
		}
	}
}

func TestALongAnswerContinuesWhereItWasCut(t *testing.T) {
	var long skip.Answer
	for i := range int64(maxSkips + 5) {
		long.Skips = long.Skips.Add(2*i, 2*i+1)
	}
	var partition kmsg.ListOffsetsResponseTopicPartition
	AddAnswer(&partition, long)
	if got := AnswerIn(&partition); !got.More || got.Next != 2*maxSkips || len(got.Skips) != maxSkips {
		t.Errorf("got %d ranges, more: %t, next: %d", len(got.Skips), got.More, got.Next)
	}
}
