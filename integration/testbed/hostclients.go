package testbed

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/machine"
)

// Client returns a client that is closed when the test ends. Records name their partition.
func (h *Host) Client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(h.Seeds...), kgo.Dialer(h.Dial), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.WithDecompressor(machine.Decompressor()),
		kgo.MetadataMinAge(100 * time.Millisecond), kgo.AlwaysRetryEOF(), kgo.FetchMaxWait(500 * time.Millisecond),
	}, options...)...)
	h.Must(err)
	h.Cleanup(client.Close)
	return client
}

// Admin returns a new admin client. It bootstraps from running nodes, because franz-go can fail a request if a
// bootstrap server refuses the connection.
func (h *Host) Admin() *kadm.Client {
	if len(h.Seeds) == 1 {
		return kadm.NewClient(h.Client())
	}
	running := slices.DeleteFunc(slices.Clone(h.Seeds), func(seed string) bool {
		return slices.ContainsFunc(h.Hosts, func(o *Host) bool { return o.Name+":9092" == seed && o.Node() == nil })
	})
	if len(running) == 0 {
		running = h.Seeds
	}
	return kadm.NewClient(h.Client(kgo.SeedBrokers(running...)))
}

// HTTP sends a request to the node's HTTP listener.
func (h *Host) HTTP(method, path, body string) (status int, text string) {
	h.Helper()
	request, err := http.NewRequest(method, "http://"+h.Name+":9644"+path, strings.NewReader(body))
	h.Must(err)
	request.Header.Set("Content-Type", "application/json")
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: h.Dial}}
	response, err := client.Do(request)
	h.Must(err)
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	h.Must(err)
	return response.StatusCode, string(data)
}

// Post sends a request that must succeed.
func (h *Host) Post(path, body string) {
	h.Helper()
	if status, text := h.HTTP(http.MethodPost, path, body); status >= http.StatusMultipleChoices {
		h.Fatalf("POST %s: %s", path, text)
	}
}

// Create creates a topic with the default replication factor. Settings are KEY=VALUE.
func (h *Host) Create(topic string, partitions int32, settings ...string) {
	h.Helper()
	values := map[string]*string{}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		values[key] = &value
	}
	_, err := h.Admin().CreateTopic(h.Ctx(), partitions, -1, values, topic)
	h.Must(err)
}

// Alter changes a topic setting.
func (h *Host) Alter(topic, name, value string) error {
	altered, err := h.Admin().AlterTopicConfigs(h.Ctx(), []kadm.AlterConfig{{Name: name, Value: &value}}, topic)
	h.Must(err)
	if altered[0].Err != nil {
		return fmt.Errorf("%s: %w", altered[0].ErrMessage, altered[0].Err)
	}
	return nil
}

// DeleteTopic deletes a topic.
func (h *Host) DeleteTopic(topic string) {
	h.Helper()
	_, err := h.Admin().DeleteTopic(h.Ctx(), topic)
	h.Must(err)
}

// Write appends a record for each word, with the word's first letter as its key.
func (h *Host) Write(topic string, partition int32, words string) {
	h.Helper()
	client := h.Client()
	defer client.Close()
	h.Must(h.Send(client, topic, partition, words))
}

// Send is Write with a given client.
func (w *World) Send(client *kgo.Client, topic string, partition int32, words string) error {
	for word := range strings.FieldsSeq(words) {
		record := &kgo.Record{Topic: topic, Partition: partition, Key: []byte(word[:1]), Value: []byte(word)}
		if err := client.ProduceSync(w.Ctx(), record).FirstErr(); err != nil {
			return err
		}
	}
	return nil
}

// Poll returns the records that a consumer gets until it is idle, as sorted OFFSET:VALUE. Any error fails the test.
func (w *World) Poll(client *kgo.Client) string {
	w.Helper()
	var all []string
	for {
		ctx, cancel := context.WithTimeout(context.Background(), w.Takes(3*time.Second, 6*time.Second))
		fetches := client.PollFetches(ctx)
		cancel()
		if errors.Is(fetches.Err(), context.DeadlineExceeded) {
			slices.Sort(all)
			return strings.Join(all, " ")
		}
		w.Must(fetches.Err())
		for _, r := range fetches.Records() {
			all = append(all, fmt.Sprintf("%d:%s", r.Offset, r.Value))
		}
	}
}

// Read polls a topic with a new consumer.
func (h *Host) Read(topic string, options ...kgo.Opt) string {
	h.Helper()
	client := h.Client(append(options, kgo.ConsumeTopics(topic))...)
	defer client.Close()
	return h.Poll(client)
}

// Fetch sends one request for partition 0 to this node.
func (h *Host) Fetch(topic string, offset int64, wait time.Duration) kmsg.FetchResponseTopicPartition {
	request, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	info, _ := h.Image().TopicInfo(topic)
	p.FetchOffset, p.PartitionMaxBytes = offset, 1<<20
	request.ReplicaID, request.SessionEpoch = -1, -1
	request.MinBytes, request.MaxWaitMillis = 1, int32(wait.Milliseconds())
	request.Topics = []kmsg.FetchRequestTopic{{TopicID: info.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	response, err := request.RequestWith(h.Ctx(), h.Client(kgo.SeedBrokers(h.Name + ":9092")).SeedBrokers()[0])
	h.Must(err)
	return response.Topics[0].Partitions[0]
}

// Commit commits an offset for a group without members.
func (h *Host) Commit(group, topic string, partition int32, offset int64) {
	h.Helper()
	h.Must(h.Admin().CommitAllOffsets(h.Ctx(), group, At(topic, partition, offset)))
}

// At returns one offset, with leader epoch 0.
func At(topic string, partition int32, offset int64) (offsets kadm.Offsets) {
	offsets.AddOffset(topic, partition, offset, 0)
	return offsets
}

// Committed returns the offsets of a group, as TOPIC-PARTITION@OFFSET.
func (h *Host) Committed(group string) (all []string) {
	h.Helper()
	offsets, err := h.Admin().FetchOffsets(h.Ctx(), group)
	h.Must(err, offsets.Error())
	for _, o := range offsets.Sorted() {
		all = append(all, fmt.Sprintf("%s-%d@%d", o.Topic, o.Partition, o.At))
	}
	return all
}

// Topics returns the names of all topics that are not internal.
func (h *Host) Topics() []string {
	topics, err := h.Admin().ListTopics(h.Ctx())
	h.Must(err)
	return topics.Names()
}
