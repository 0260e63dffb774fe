package cli

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestTheNextStepOfAnError(t *testing.T) {
	for _, test := range []struct {
		err  error
		want string
	}{
		{nil, ""},
		{errors.New("two\r\n  lines\n"), "two; lines"},
		{fmt.Errorf("topic x: %w", KafkaError(kerr.InvalidConfig, "retention.ms must be a number")),
			"topic x: INVALID_CONFIG: retention.ms must be a number"},
		{KafkaError(kerr.MessageTooLarge, "too large."), "MESSAGE_TOO_LARGE: too large; " +
			"raise the topic's max.message.bytes with `firn topic alter`, or send smaller records"},
		{kerr.LeaderNotAvailable, "LEADER_NOT_AVAILABLE: There is no leader for this topic-partition as we are in the middle of " +
			"a leadership election; no in-sync replica of the partition is up, or its leader is still starting: " +
			"see `firn topic describe`"},
	} {
		if got := ErrorLine(t.Context(), test.err); got != test.want {
			t.Errorf("%v is printed as %q, want %q", test.err, got, test.want)
		}
	}
}
