package export

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/table/columns"
)

// writeDeadLetter writes a record as `firn consume -f json` does, with the reason for its rejection. members are
// further JSON members, each followed by a comma.
func writeDeadLetter(w io.Writer, topic string, r *columns.Record, members string, reason error) error {
	full := &kgo.Record{
		Topic: topic, Partition: r.Partition, Offset: r.Offset, LeaderEpoch: r.LeaderEpoch, Key: r.Key, Value: r.Value,
		Timestamp: time.UnixMilli(r.Timestamp),
		Attrs:     kgo.NewRecordAttrs(kgo.RecordAttrsOpts{TimestampType: r.TimestampType}),
	}
	for _, header := range r.Headers {
		full.Headers = append(full.Headers, kgo.RecordHeader{Key: string(header.Key), Value: header.Value})
	}
	line, err := records.AppendJSON(nil, nil, full)
	if err != nil {
		return err
	}
	quoted, _ := json.Marshal(reason.Error()) // never fails for a string
	_, err = fmt.Fprintf(w, "%s,%s\"reason\":%s}\n", bytes.TrimSuffix(line, []byte("}\n")), members, quoted)
	return err
}
