//go:build integration

package tables

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/launch"
)

// oddRecords are those that a table most easily changes. The days of their times take turns.
func (s *site) oddRecords(topic string, values ...[]byte) {
	s.Helper()
	var records []*kgo.Record
	for i := range 60 {
		records = append(records, &kgo.Record{
			Topic: topic, Partition: int32(i / 30), Value: values[i%len(values)], Key: [][]byte{nil, {}, []byte("k")}[i%3],
			Timestamp: time.UnixMilli([]int64{1357035300123, -1, 1357135300000, 0}[i%4]),
			Headers:   []kgo.RecordHeader{{Key: "a", Value: []byte{0xff}}, {Key: "a"}, {Value: []byte{}}}[:i%7%4],
		})
	}
	s.check(s.client.ProduceSync(s.Context(), records...).FirstErr())
}

func TestReadersFindEveryRecordOfBucketAndTail(t *testing.T) {
	s := withFirn(t)
	s.flights("-p 3 -c remote.storage.enable=true -c segment.bytes=1048576 -c segment.ms=9000000000000")
	s.await("an upload", func() bool { return sum(s.admin.ListLatestRemoteOffsets(t.Context(), "flights")) > 0 })
	export := "firn export flights --http " + s.broker.HTTP
	var read struct {
		Rows   int64 `json:"rows"`
		Bucket int64 `json:"bucket_bytes"`
		Broker int64 `json:"broker_bytes"`
	}
	s.check(json.Unmarshal([]byte(s.sh(export+" --to out -f json")), &read))
	if read.Rows != 27_004 || read.Bucket == 0 || read.Broker == 0 {
		t.Errorf("%+v: want all flights, from the bucket and from the broker", read)
	}
	s.oddRecords("flights", nil, []byte{}, []byte("é"))
	s.sh(export + " --to out")
	s.sh(export + " --to days --partition-by day --binary --compression snappy")
	s.sh(export + " --to '" + launch.S3URL(s.startS3(), "lake") + "'")
	s.dump("flights")
	s.python("all_read", "flights", "out", "days", "bucket/lake")
}

func TestExportedFilesComeBackAsTheyWere(t *testing.T) {
	s := withFirn(t)
	s.sh("firn topic create raw typed -p 2 -c retention.ms=-1")
	s.oddRecords("raw", nil, []byte{}, []byte{0, 0xff}, []byte("a"), []byte("b"))
	s.oddRecords("typed", nil, []byte(`{"a b":1,"A b":"x","other":{"n":1.5,"l":[{"x-y":true}]},"any":1,"at":"2013-01-02T03:04:05Z"}`),
		[]byte(`{"any":{"z":[]},"other":{"l":[]},"list":[1,null]}`), []byte(`{}`), []byte(`{"any":"s"}`))
	s.sh(`firn export raw --to out; firn export raw --to days --partition-by day; firn export typed --to typed --schema infer`)
	s.oddRecords("typed", []byte(`{"a b":"no number","other":{"n":"none","l":[{"x-y":false}]},"new":2}`),
		[]byte(`{"list":[2,"x"],"at":"2013-01-02T03:04:05.123456789Z","other":{"l":[{"x-y":true,"tags":[]}]}}`))
	s.sh(`firn export typed --to typed --max-misfits -1
		firn import raw2 out --create; firn import raw3 'days/**/*.parquet' --create; firn import typed2 typed --create`)
	for _, topic := range []string{"raw", "raw2", "raw3", "typed", "typed2"} {
		s.dump(topic)
	}
	s.python("came_back")
}

func TestCSVGoesThroughATopicIntoParquetWithoutADifference(t *testing.T) {
	withFirn(t).python("csv_round_trip")
}

func TestParquetOfOtherWritersIsImported(t *testing.T) { withFirn(t).python("foreign_parquet") }

func TestMangledRecordsAreRowsOrDeadLetters(t *testing.T) { withFirn(t).python("mangled") }
