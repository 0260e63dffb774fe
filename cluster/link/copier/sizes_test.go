package copier

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// tieredSource has an endless backlog in each partition, and abandons a read above some size.
type tieredSource struct {
	readable int32
	session  []kmsg.FetchRequestTopicPartition
	changed  []kmsg.FetchRequestTopicPartition
	epoch    int32
}

// fetch returns the bytes of one response, and how many partitions have some.
func (s *tieredSource) fetch(z *sizer) (size, served int) {
	request := &kmsg.FetchRequest{
		MaxBytes: maxFetchBytes, SessionEpoch: s.epoch, Topics: []kmsg.FetchRequestTopic{{Partitions: s.changed}},
	}
	z.prepare(request)
	for _, topic := range request.Topics {
		for _, asked := range topic.Partitions {
			s.session[asked.Partition] = asked
		}
	}
	var topic kmsg.FetchResponseTopic
	room := request.MaxBytes
	s.changed = nil
	for _, asked := range s.session {
		one := kmsg.FetchResponseTopicPartition{Partition: asked.Partition, HighWatermark: 1 << 40}
		read := min(room, asked.PartitionMaxBytes)
		room -= read
		if read > 0 && read <= s.readable {
			asked.FetchOffset++
			one.RecordBatches, size, s.changed = []byte{0}, size+int(read), append(s.changed, asked)
		}
		if s.epoch == 0 || one.RecordBatches != nil {
			topic.Partitions = append(topic.Partitions, one)
		}
	}
	s.epoch++
	z.observe(&kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{topic}}, size, time.UnixMilli(500*int64(s.epoch)))
	return size, len(s.changed)
}

func TestFetchSizesAdaptToWhatTheSourceReadsInTime(t *testing.T) {
	const rounds = 200
	for _, partitions := range []int{1, 3, 16} {
		for _, readable := range []int32{200 << 10, consumerBytes, 3 << 20, 12 << 20} {
			z, s := newSizer(), &tieredSource{readable: readable, session: make([]kmsg.FetchRequestTopicPartition, partitions)}
			for i := range int32(partitions) {
				s.changed = append(s.changed, kmsg.FetchRequestTopicPartition{Partition: i})
			}
			total, want := 0, rounds*partitions*consumerBytes*9/10
			if readable < consumerBytes { // a consumer gets nothing
				want = rounds * partitions * int(readable) / 4
			}
			for range rounds {
				size, _ := s.fetch(z)
				total += size
			}
			if total < want {
				t.Errorf("%d partitions with reads of %d bytes: got %d bytes, want %d", partitions, readable, total, want)
			}
			s.readable = maxFetchBytes
			for range rounds {
				s.fetch(z)
			}
			if size, served := s.fetch(z); size < maxFetchBytes-partitions || served != partitions {
				t.Errorf("%d partitions without a limit: %d of them get %d bytes", partitions, served, size)
			}
		}
	}
}
