package produce

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// rejections remembers the latest retriable produce error. It implements kgo.Logger, because kgo logs the errors that
// it retries instead of returning them.
type rejections struct {
	last   atomic.Pointer[rejection]
	linked atomic.Pointer[string] // the message to show while a linked topic waits for its promotion
}

type rejection struct {
	code *kerr.Error
	at   time.Time
}

// Level implements kgo.Logger.
func (*rejections) Level() kgo.LogLevel { return kgo.LogLevelDebug }

// Log implements kgo.Logger. It extracts error codes from the messages about Produce responses and leaderless
// partitions.
func (r *rejections) Log(_ kgo.LogLevel, message string, values ...any) {
	if !strings.HasPrefix(message, "produce") {
		return
	}
	for _, value := range values {
		var code *kerr.Error
		switch value := value.(type) {
		case error:
			errors.As(value, &code)
		case string:
			code = retriedFor(value)
		}
		if code != nil {
			r.last.Store(&rejection{code: code, at: time.Now()})
		}
	}
}

// errorCodes is an exclusive upper bound on Kafka's error codes, for iterating over them.
const errorCodes = 200

// retriedFor extracts the error code of a retried batch from kgo's log summary of a Produce response. It returns nil if
// nothing is retried, or the summary names no retriable code.
func retriedFor(account string) *kerr.Error {
	_, rest, retried := strings.Cut(account, "retrying@")
	for number := int16(1); retried && number < errorCodes; number++ {
		if code := kerr.TypedErrorForCode(number); code.Retriable && strings.Contains(rest, "("+code.Message+":") {
			return code
		}
	}
	return nil
}

// stalled returns the error for an acknowledgement timeout, with the cause if it is known.
func (r *rejections) stalled(waited time.Duration) error {
	nothing := fmt.Sprintf("the cluster has acknowledged nothing for %v", waited)
	if reason := r.linked.Load(); reason != nil {
		return fmt.Errorf("%s (--timeout): %s", nothing, *reason)
	}
	last := r.last.Load()
	if last == nil || time.Since(last.at) > waited {
		return errors.New(nothing + "; see the broker's log, or increase --timeout")
	}
	var reason error = last.code
	if errors.Is(reason, kerr.NotEnoughReplicas) || errors.Is(reason, kerr.NotEnoughReplicasAfterAppend) {
		reason = cli.BrokerError{Code: last.code, Message: "fewer in-sync replicas than min.insync.replicas"}
	}
	return fmt.Errorf("%s (--timeout): %w", nothing, reason)
}
