package api

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/metastore/command"
)

func TestARepeatedStreamsGroupIsDescribedOnce(t *testing.T) {
	n := newTestNode(t, nil)
	n.raiseLevel(command.Level7)
	request := &kmsg.StreamsGroupDescribeRequest{Groups: []string{"b", "a", "b", "b", "a"}}
	var got []string
	for _, described := range ask[*kmsg.StreamsGroupDescribeResponse](n, request, 1).Groups {
		got = append(got, described.Group)
	}
	if want := []string{"b", "a"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
