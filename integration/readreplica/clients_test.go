package readreplica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

func (w *world) dial(ctx context.Context, _, address string) (net.Conn, error) {
	return w.network.Host("client").Dial(ctx, address)
}

func (h *host) client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(h.name + ":9092"), kgo.Dialer(h.dial), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.WithDecompressor(machine.Decompressor()),
		kgo.MetadataMinAge(100 * time.Millisecond), kgo.AlwaysRetryEOF(), kgo.FetchMaxWait(500 * time.Millisecond),
	}, options...)...)
	h.must(err)
	h.Cleanup(client.Close)
	return client
}

func (h *host) admin() *kadm.Client { return kadm.NewClient(h.client()) }

func (h *host) post(path, body string) {
	h.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: h.dial}}
	response, err := client.Post("http://"+h.name+":9644"+path, "application/json", strings.NewReader(body))
	h.must(err)
	defer response.Body.Close()
	if text, _ := io.ReadAll(response.Body); response.StatusCode >= http.StatusMultipleChoices {
		h.Fatalf("POST %s: %s", path, text)
	}
}

// create creates a topic. Only firn.remote.roll.ms makes its records reach the bucket within a test.
func (h *host) create(topic string, partitions int32, settings ...string) {
	h.Helper()
	values := map[string]*string{"firn.remote.roll.ms": new("1000"), "remote.storage.enable": new(strconv.FormatBool(h == h.source))}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		values[key] = &value
	}
	_, err := h.admin().CreateTopic(h.ctx(), partitions, 1, values, topic)
	h.must(err)
}

func (h *host) alter(topic, name, value string) error {
	altered, err := h.admin().AlterTopicConfigs(h.ctx(), []kadm.AlterConfig{{Name: name, Value: &value}}, topic)
	h.must(err)
	if altered[0].Err != nil {
		return fmt.Errorf("%s: %w", altered[0].ErrMessage, altered[0].Err)
	}
	return nil
}

func (h *host) deleteTopic(topic string) {
	h.Helper()
	_, err := h.admin().DeleteTopic(h.ctx(), topic)
	h.must(err)
}

// write appends a record for each word, with the word's first letter as its key.
func (h *host) write(topic string, partition int32, words string) {
	h.Helper()
	client := h.client()
	defer client.Close()
	h.must(h.send(client, topic, partition, words))
}

func (w *world) send(client *kgo.Client, topic string, partition int32, words string) error {
	for word := range strings.FieldsSeq(words) {
		record := &kgo.Record{Topic: topic, Partition: partition, Key: []byte(word[:1]), Value: []byte(word)}
		if err := client.ProduceSync(w.ctx(), record).FirstErr(); err != nil {
			return err
		}
	}
	return nil
}

// poll returns the records that a consumer gets until it is idle, as sorted OFFSET:VALUE. Any error fails the test.
func (w *world) poll(client *kgo.Client) string {
	w.Helper()
	var all []string
	for {
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
		fetches := client.PollFetches(ctx)
		cancel()
		if errors.Is(fetches.Err(), context.DeadlineExceeded) {
			slices.Sort(all)
			return strings.Join(all, " ")
		}
		w.must(fetches.Err())
		for _, r := range fetches.Records() {
			all = append(all, fmt.Sprintf("%d:%s", r.Offset, r.Value))
		}
	}
}

func (h *host) read(topic string, options ...kgo.Opt) string {
	h.Helper()
	client := h.client(append(options, kgo.ConsumeTopics(topic))...)
	defer client.Close()
	return h.poll(client)
}

// fetch sends one request for partition 0.
func (h *host) fetch(topic string, offset int64, wait time.Duration) kmsg.FetchResponseTopicPartition {
	request, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	heading, _ := h.image().Heading(topic)
	p.FetchOffset, p.PartitionMaxBytes = offset, 1<<20
	request.ReplicaID, request.SessionEpoch, request.MinBytes, request.MaxWaitMillis = -1, -1, 1, int32(wait.Milliseconds())
	request.Topics = []kmsg.FetchRequestTopic{{TopicID: heading.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	response, err := request.RequestWith(h.ctx(), h.client().SeedBrokers()[0])
	h.must(err)
	return response.Topics[0].Partitions[0]
}

func (h *host) commit(group, topic string, partition int32, offset int64) {
	h.Helper()
	h.must(h.admin().CommitAllOffsets(h.ctx(), group, at(topic, partition, offset)))
}

func at(topic string, partition int32, offset int64) (offsets kadm.Offsets) {
	offsets.AddOffset(topic, partition, offset, 0)
	return offsets
}

func (h *host) committed(group string) (all []string) {
	h.Helper()
	offsets, err := h.admin().FetchOffsets(h.ctx(), group)
	h.must(err, offsets.Error())
	for _, o := range offsets.Sorted() {
		all = append(all, fmt.Sprintf("%s-%d@%d", o.Topic, o.Partition, o.At))
	}
	return all
}

func (h *host) topics() []string {
	topics, err := h.admin().ListTopics(h.ctx())
	h.must(err)
	return topics.Names()
}

// orders creates a topic at the source and uploads a segment for each text.
func (w *world) orders(segments ...string) {
	w.Helper()
	w.source.create("orders", 1)
	w.upload(segments...)
}

func (w *world) upload(segments ...string) {
	w.Helper()
	for _, words := range segments {
		w.source.write("orders", 0, words)
		settle()
	}
}

func (h *host) partition() *image.Partition {
	p, _ := h.image().Partition(kafka.TopicPartition{Topic: "orders"})
	return p
}
