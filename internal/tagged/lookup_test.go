package tagged

import (
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/skip"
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

func TestAConditionSurvivesTheWireUnlessItIsTooLarge(t *testing.T) {
	leaf := &skip.Condition{Term: "value:a", Values: [][]byte{{0xff}, {}}, Unsure: 3, Distrusted: []string{"1/ab"}}
	for _, parts := range []int{2, maxConditionParts} {
		want := skip.AnyOf(slices.Repeat([]*skip.Condition{leaf}, parts)...)
		var partition kmsg.ListOffsetsRequestTopicPartition
		AskLookup(&partition, skip.Lookup{Where: want})
		if parts == maxConditionParts {
			want = nil
		}
		if got := ConditionAsked(&partition); !reflect.DeepEqual(got, want) {
			t.Errorf("%d parts: got %+v", parts, got)
		}
	}
	var partition kmsg.ListOffsetsResponseTopicPartition
	AddAnswer(&partition, skip.Answer{Skips: skip.List{{From: 1, To: 2}}})
	partition.UnknownTags.Set(whereTag, []byte("{"))
	if AnswerIn(&partition).Skips != nil {
		t.Error("an answer without its writers rules out offsets")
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
