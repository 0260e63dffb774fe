package testbed

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/hidden"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/image"
)

// TopicT returns the metadata of topic t on node 4. Most scenarios use one partition of that topic.
func (c *Cluster) TopicT() *image.Topic {
	topic, _ := c.Inspect(4).Image().Topic("t")
	return topic
}

// TierOfT returns the tiered storage state of t-0.
func (c *Cluster) TierOfT() *image.TierState {
	if tier := c.TopicT().Partitions[0].Tier; tier != nil {
		return tier
	}
	return &image.TierState{}
}

// AwaitUploadOfT waits until all records of t-0 are in the bucket.
func (c *Cluster) AwaitUploadOfT() {
	c.Helper()
	end := c.EndOf("t", 0)
	// An upload waits up to a minute for a restore point.
	c.Within(2*time.Minute, "the records are uploaded", func() bool { return c.TierOfT().End == end })
}

// DeleteBelow deletes the records of t-0 below an offset.
func (c *Cluster) DeleteBelow(offset int64) error {
	offsets := kadm.Offsets{}
	offsets.AddOffset("t", 0, offset, -1)
	return Try(c.Admin().DeleteRecords(c.Ctx(), offsets)).OrFail(c.T).Error()
}

// UndoRecords brings the hidden records of t back.
func (c *Cluster) UndoRecords() (hidden.Shown, error) {
	defer c.Sleep(time.Second) // the leader applies it
	return c.Inspect(4).Hidden().Show(c.Ctx(), c.TopicT())
}

// DropRemote sends the request of `firn tier drop t` to a node that has no replica.
func (c *Cluster) DropRemote(dryRun string) []view.TierDropPartition {
	c.Helper()
	status, body := c.HTTP(4, http.MethodPost, view.PathTier+"/t/drop?dry_run="+dryRun, "")
	var dropped view.TierDrop
	if err := json.Unmarshal([]byte(body), &dropped); status != http.StatusOK || err != nil {
		c.Fatalf("the route returns %d %s", status, body)
	}
	return dropped.Partitions
}

// LocalBytesOfT returns the size of a replica's segment files.
func (c *Cluster) LocalBytesOfT(id int) int { return len(c.LogOf(id, "t", 0)) }

// LostFolders returns a broker's directories with lost records of t-0.
func (c *Cluster) LostFolders(id int) []string {
	return slices.DeleteFunc(c.FoldersNamed(id, "t"), func(name string) bool {
		return !strings.HasSuffix(name, "-lost-damaged")
	})
}

// Keyed returns a record of topic t for KEY=VALUE, or for a word that is both. An empty value is a tombstone.
func Keyed(text string) *kgo.Record {
	key, value, found := strings.Cut(text, "=")
	r := &kgo.Record{Topic: "t", Key: []byte(key)}
	if value != "" || !found {
		r.Value = []byte(text)
	}
	return r
}

// CommittedWords returns the committed values of t-0, separated by spaces.
func (c *Cluster) CommittedWords() string {
	var words []string
	for _, r := range c.CommittedRecords("t") {
		if r.Value != nil {
			words = append(words, string(r.Value))
		}
	}
	return strings.Join(words, " ")
}

// ExpectCommittedWords checks the result of CommittedWords.
func (c *Cluster) ExpectCommittedWords(when, want string) {
	c.Helper()
	ExpectEqual(c.T, "committed records "+when, c.CommittedWords(), want)
}

// FetchAt asks one node for records of topic t, as a consumer in a rack.
func (c *Cluster) FetchAt(id int, rack string, offset int64) kmsg.FetchResponseTopicPartition {
	c.Helper()
	o := c.Operator(id)
	defer o.Client.Close()
	request, wanted := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	request.Rack, request.MinBytes, request.MaxWaitMillis = rack, 1, 100
	wanted.FetchOffset, wanted.PartitionMaxBytes = offset, 1<<20
	request.Topics = []kmsg.FetchRequestTopic{{
		TopicID: o.Describe("t").TopicID, Partitions: []kmsg.FetchRequestTopicPartition{wanted},
	}}
	return Try(Ask[*kmsg.FetchResponse](o, request)).OrFail(c.T).Topics[0].Partitions[0]
}

// SendSequence sends one record of an idempotent producer to a broker, and checks the error.
func (c *Cluster) SendSequence(broker int, producer int64, sequence int32, want error) {
	c.Helper()
	builder := record.NewBuilder(record.BuilderOptions{LeaderEpoch: -1, ProducerID: producer, BaseSequence: sequence})
	builder.Append(time.Now().UnixMilli(), []byte("key"), fmt.Appendf(nil, "%d:%d", producer, sequence))
	request := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: "t", TopicID: c.TopicT().ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: builder.Build()}},
	}}}
	client := c.ClientOf(broker)
	defer client.Close()
	response := Try(request.RequestWith(c.Ctx(), client.SeedBrokers()[0])).OrFail(c.T)
	if err := kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode); !errors.Is(err, want) {
		c.Fatalf("sequence %d of producer %d: %v, want %v", sequence, producer, err, want)
	}
}

// SalvageTopic returns the settings of a topic that uploads nothing yet, and keeps its local segments.
func SalvageTopic() map[string]string {
	return Tiered(map[string]string{"remote.log.copy.disable": "true", "local.retention.ms": "-2"})
}

// SalvageBatches produces batches of one record to t-0.
func (c *Cluster) SalvageBatches(first, count int) []*kgo.Record {
	client, sent := c.Client(), Numbered("t", 0, first, count, 1000)
	defer client.Close()
	for _, record := range sent {
		c.Produce(client, record)
	}
	return sent
}

// FlipByteOfT corrupts the first segment of t-0 on a broker that is down. A second call repairs it.
func (c *Cluster) FlipByteOfT(id, position int) {
	c.Helper()
	files, name := c.Members[id].Disks.Files, c.FolderOf(id, "t", 0)+"/00000000000000000000.log"
	data := Try(vfs.ReadFile(files, name)).OrFail(c.T)
	data[position] ^= 0xff
	c.Must(vfs.WriteFileAtomic(files, name, data))
}

// Positions for FlipByteOfT.
const (
	// InFirstLength makes the first batch of a segment look like an incomplete last one.
	InFirstLength = 9
	InFirstRecord = 62
)
