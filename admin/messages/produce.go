package messages

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/security/access"
)

func (s *service) produce(r *http.Request, c *call.Caller) (view.Produced, error) {
	log, err := s.open(c, access.Write, r.PathValue("topic"))
	if err != nil {
		return view.Produced{}, err
	}
	var message view.NewMessage
	if err := call.Read(r, &message); err != nil {
		return view.Produced{}, err
	}
	record, err := recordOf(&message, len(log.Topic.Partitions))
	if err != nil {
		return view.Produced{}, call.Reject(http.StatusBadRequest, "%w", err)
	}
	producer := log.Producer()
	partition := producer.Add(record, record.Partition, time.Now())
	offsets, err := producer.Flush(r.Context())
	if err != nil {
		return view.Produced{}, err
	}
	c.Audit("message produced", "topic", log.Topic.Name, "partition", partition, "offset", offsets[partition])
	return view.Produced{Partition: partition, Offset: offsets[partition]}, nil
}

func recordOf(message *view.NewMessage, partitions int) (record *kgo.Record, err error) {
	record = &kgo.Record{Partition: records.AnyPartition}
	if message.Partition != nil {
		if record.Partition = *message.Partition; record.Partition < 0 || int(record.Partition) >= partitions {
			return nil, fmt.Errorf("partition: %d is not a number from 0 to %d", record.Partition, partitions-1)
		}
	}
	if record.Key, err = bytesOf(message.Key, message.KeyEncoding); err != nil {
		return nil, fmt.Errorf("key: %w", err)
	}
	if record.Value, err = bytesOf(message.Value, message.ValueEncoding); err != nil {
		return nil, fmt.Errorf("value: %w", err)
	}
	for _, header := range message.Headers {
		value, _ := bytesOf(header.Value, "") // cannot fail for plain text
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: header.Key, Value: value})
	}
	return record, nil
}

// bytesOf decodes text from the given encoding, ignoring white space in hex and base64. It returns nil for a nil text,
// and an empty slice for an empty one.
func bytesOf(text *string, encoding string) ([]byte, error) {
	if text == nil {
		return nil, nil
	}
	switch encoding {
	case "", "text":
		return []byte(*text), nil
	case "hex":
		return hex.DecodeString(strings.Join(strings.Fields(*text), ""))
	case "base64":
		return base64.StdEncoding.DecodeString(strings.Join(strings.Fields(*text), ""))
	}
	return nil, fmt.Errorf("unknown encoding %q: use text, hex or base64", encoding)
}
