package testbed

import (
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TopicID returns the id of a topic.
func (s *Scenario) TopicID(topic string) kadm.TopicID {
	s.Helper()
	return Try(s.Admin().ListTopics(s.Ctx(), topic)).OrFail(s.T)[topic].ID
}

// AlterTopic sets a topic's settings, given as NAME=VALUE.
func (s *Scenario) AlterTopic(topic string, settings ...string) {
	s.Helper()
	var changes []kadm.AlterConfig
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: &value})
	}
	for _, response := range Try(s.Admin().AlterTopicConfigs(s.Ctx(), changes, topic)).OrFail(s.T) {
		s.Must(response.Err)
	}
}

// AlterBrokers changes a cluster-wide broker setting.
func (s *Scenario) AlterBrokers(name, value string) error {
	responses, err := s.Admin().AlterBrokerConfigs(s.Ctx(),
		[]kadm.AlterConfig{{Op: kadm.SetConfig, Name: name, Value: &value}})
	if err != nil {
		return err
	}
	return responses[0].Err
}

// DeleteTopics deletes topics and returns the first error.
func (s *Scenario) DeleteTopics(topics ...string) error {
	responses, err := s.Admin().DeleteTopics(s.Ctx(), topics...)
	if err != nil {
		return err
	}
	return responses.Error()
}

// DeleteRecords deletes the records of partition 0 before an offset.
func (s *Scenario) DeleteRecords(topic string, before int64) {
	s.Helper()
	offsets := kadm.Offsets{}
	offsets.AddOffset(topic, 0, before, -1)
	responses := Try(s.Admin().DeleteRecords(s.Ctx(), offsets)).OrFail(s.T)
	s.Must(responses.Error())
}

// ProduceTimed sends small batches of records whose timestamps are one second apart.
func (s *Scenario) ProduceTimed(topic string, first, count int) []*kgo.Record {
	s.Helper()
	sent := Numbered(topic, 0, first, count, 100)
	for i, record := range sent {
		record.Timestamp = time.UnixMilli(900_000_000_000 + 1000*int64(first+i))
	}
	client := s.Client()
	defer client.Close()
	for some := range slices.Chunk(sent, 7) {
		s.Produce(client, some...)
	}
	return sent
}

// AwaitRemoteOnly waits until all sealed segments of partition 0 are only in the bucket.
func (s *Scenario) AwaitRemoteOnly(topic string) {
	s.Helper()
	s.WaitUntil("only the active segment is local", func() bool { return len(s.LocalSegments(topic, 0)) == 1 })
}

// ReadFrom reads partition 0 from an offset to its end, including transaction markers.
func (s *Scenario) ReadFrom(topic string, from int64, options ...kgo.Opt) (records []*kgo.Record) {
	s.Helper()
	end := s.OffsetAt(topic, Latest)
	client := s.Client(append([]kgo.Opt{
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(from)}}),
		kgo.KeepControlRecords(), // they end a topic that ends with a transaction
	}, options...)...)
	defer client.Close()
	for position := from; position < end; {
		fetches := client.PollFetches(s.Ctx())
		s.Must(fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) {
			position = record.Offset + 1
			records = append(records, record)
		})
	}
	return records
}

// LastValues returns the last value of each key, and how often each key occurs.
func LastValues(records []*kgo.Record) (last map[string]string, met map[string]int) {
	last, met = map[string]string{}, map[string]int{}
	for _, record := range records {
		if !record.Attrs.IsControl() {
			last[string(record.Key)] = string(record.Value)
			met[string(record.Key)]++
		}
	}
	return last, met
}

// FetchOnce fetches partition 0 without a session, and returns the partition's error.
func (s *Scenario) FetchOnce(id kadm.TopicID, offset int64) error {
	s.Helper()
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MaxBytes, req.SessionEpoch = 10, 1<<20, -1
	topic := kmsg.NewFetchRequestTopic()
	topic.TopicID = id
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.FetchOffset, partition.PartitionMaxBytes = offset, 1<<20
	topic.Partitions = append(topic.Partitions, partition)
	req.Topics = append(req.Topics, topic)
	client := s.Client()
	defer client.Close()
	broker := client.Broker(1)
	res := Try(broker.Request(s.Ctx(), req)).OrFail(s.T).(*kmsg.FetchResponse)
	s.Must(kerr.ErrorForCode(res.ErrorCode))
	return kerr.ErrorForCode(res.Topics[0].Partitions[0].ErrorCode)
}

// OffsetAt returns the offset of partition 0 for a timestamp, or for a special value such as Latest.
func (s *Scenario) OffsetAt(topic string, timestamp int64) int64 {
	s.Helper()
	return s.Clients.OffsetAt(topic, 0, timestamp)
}

// ExpectTimes checks timestamp lookups against records that start at offset 0.
func (s *Scenario) ExpectTimes(topic string, records []*kgo.Record) {
	s.Helper()
	admin := s.Admin()
	newest := 0
	for i, record := range records {
		if record.Timestamp.After(records[newest].Timestamp) {
			newest = i
		}
		at := record.Timestamp.UnixMilli()
		first := 0
		for records[first].Timestamp.UnixMilli() < at {
			first++
		}
		found := Try(admin.ListOffsetsAfterMilli(s.Ctx(), at, topic)).OrFail(s.T)
		if got, _ := found.Lookup(topic, 0); got.Err != nil || got.Offset != int64(first) {
			s.Fatalf("time %d is at offset %d (%v), want %d", at, got.Offset, got.Err, first)
		}
	}
	found := Try(admin.ListMaxTimestampOffsets(s.Ctx(), topic)).OrFail(s.T)
	if got, _ := found.Lookup(topic, 0); got.Offset != int64(newest) {
		s.Errorf("the newest record is at offset %d, want %d", got.Offset, newest)
	}
	after := Try(admin.ListOffsetsAfterMilli(s.Ctx(), records[newest].Timestamp.UnixMilli()+1, topic)).OrFail(s.T)
	// kadm answers with the end where the broker says that there is none.
	if got, _ := after.Lookup(topic, 0); got.Offset != int64(len(records)) {
		s.Errorf("a time after all records is at offset %d", got.Offset)
	}
}

// ExpectEpochEnd checks the end offset of a leader epoch, as a consumer does to detect truncation.
func (s *Scenario) ExpectEpochEnd(topic string, epoch int32, want int64) {
	s.Helper()
	var req kadm.OffsetForLeaderEpochRequest
	req.Add(topic, 0, epoch)
	found := Try(s.Admin().OffsetForLeaderEpoch(s.Ctx(), req)).OrFail(s.T)[topic][0]
	s.Must(found.Err)
	if found.LeaderEpoch != epoch || found.EndOffset != want {
		s.Errorf("leader epoch %d ends at %d (epoch %d), want %d", epoch, found.EndOffset, found.LeaderEpoch, want)
	}
}
