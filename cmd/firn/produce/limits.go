package produce

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/query/records"
)

// Explain rewrites a produce error for the user. For MESSAGE_TOO_LARGE, it names the limit that was exceeded:
// --buffer-memory, --batch-size or max.message.bytes. For INVALID_TOPIC_EXCEPTION, where kgo drops the broker's
// message, it explains that the topic is read-only. Other errors are returned unchanged.
func (s *SendingFlags) Explain(limits *records.TopicLimits, record *kgo.Record, err error) error {
	if errors.Is(err, kerr.InvalidTopicException) {
		return cli.BrokerError{Code: kerr.InvalidTopicException, Message: fmt.Sprintf("topic %s is read-only, because it "+
			"is attached from another cluster or internal: see `firn topic describe %[1]s`", record.Topic)}
	}
	if !errors.Is(err, kerr.MessageTooLarge) {
		return err
	}
	size := records.Size(record)
	limit, _ := limits.Known(record.Topic)
	switch {
	case size > int64(s.BufferBytes):
		return fmt.Errorf("it has %d bytes, but --buffer-memory is %d: increase it", size, int64(s.BufferBytes))
	case s.BatchBytes != 0 && size+records.BatchOverhead > int64(s.BatchBytes):
		return fmt.Errorf("it has %d bytes, but --batch-size is %d: increase it", size, int64(s.BatchBytes))
	}
	subject := fmt.Sprintf("it has %d bytes", size)
	if size+records.BatchOverhead <= int64(limit.MaxBytes) { // the batch was too large, not the record
		subject = "its batch is too large"
		if s.BatchBytes != 0 {
			subject += fmt.Sprintf(" with this --batch-size of %d", int64(s.BatchBytes))
		}
	}
	return cli.BrokerError{Code: kerr.MessageTooLarge, Message: fmt.Sprintf(
		"%s, and the topic accepts batches of up to %d (max.message.bytes)", subject, limit.MaxBytes)}
}
