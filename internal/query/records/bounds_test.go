package records

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestAPartitionThatDoesNotAnswerIsAnError(t *testing.T) {
	good := kadm.ListedOffsets{"t": {0: {Offset: 1}}}
	for _, test := range []struct {
		name string
		end  kadm.ListedOffsets
		want error
	}{
		{"an error", kadm.ListedOffsets{"t": {0: {Err: kerr.NotLeaderForPartition}}}, kerr.NotLeaderForPartition},
		{"silence", kadm.ListedOffsets{"t": {}}, ErrIncompleteResponse},
		{"no offset", kadm.ListedOffsets{"t": {0: {Offset: -1}}}, nil},
	} {
		t.Run(test.name, func(t *testing.T) {
			_, err := (ListedBounds{LogStart: good, End: test.end}).Of(t.Context(), "t", 0)
			if err == nil || test.want != nil && !errors.Is(err, test.want) {
				t.Errorf("error %v, want %v", err, test.want)
			}
		})
	}
	if bounds, err := (ListedBounds{LogStart: good, End: good, ToTime: good}).Of(t.Context(), "t", 0); err != nil ||
		bounds != (PartitionBounds{LogStart: 1, End: 1, ToTime: 1}) {
		t.Errorf("%+v, error %v", bounds, err)
	}
}
