package survey

import (
	"bytes"
	"encoding/gob"
	"slices"
	"testing"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/internal/kafka"
)

func TestALogKeepsItsReleasedEncoding(t *testing.T) {
	type released struct {
		ID                                                     kafka.TopicIDPartition
		Start, LocalStart, End, Bytes, UploadLagBytes, Uploads int64
		Oldest, LocalFrom, RemoteUntil, Newest                 int64
	}
	id := kafka.TopicIDPartition{ID: kafka.TopicID{1}, Partition: 2}
	log := newLog(id, replica.LogState{
		LogStartOffset: 1, LocalLogStartOffset: 2, LastStableOffset: 3, HighWatermark: 4, LogEndOffset: 5, Bytes: 6,
		UploadLagBytes: 7,
	})
	log.Uploads = 8
	var data bytes.Buffer
	if err := gob.NewEncoder(&data).Encode(logsAnswer{Logs: []Log{log}}); err != nil {
		t.Fatal(err)
	}
	var got struct{ Logs []released }
	err := gob.NewDecoder(&data).Decode(&got)
	if want := []released{{id, 1, 2, 4, 6, 7, 8, -1, -1, -1, -1}}; !slices.Equal(got.Logs, want) || err != nil {
		t.Errorf("%+v, %v, want %+v", got.Logs, err, want)
	}
}
