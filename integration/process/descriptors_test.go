//go:build integration

package process

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	fewDescriptors = 256
	manyPartitions = 200
)

// withFewDescriptors is the start of a command line whose program may have so many files and connections.
func withFewDescriptors() []string {
	return []string{"sh", "-c", fmt.Sprintf(`ulimit -n %d && exec "$0" "$@"`, fewDescriptors)}
}

// crowd has more connections come than the node may have files, and keeps those that stay.
func crowd(t *testing.T, address string) (leave func()) {
	t.Helper()
	var (
		dialer net.Dialer
		all    []net.Conn
	)
	for range 2 * fewDescriptors {
		conn, err := dialer.DialContext(t.Context(), "tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, conn)
	}
	return func() {
		for _, conn := range all {
			_ = conn.Close()
		}
	}
}

// TestFewDescriptorsAreNoDamage has more partitions and clients than the node may have files open. Who comes too much
// is turned away; the others go on, no record is lost, and nothing is taken for a broken disk.
func TestFewDescriptorsAreNoDamage(t *testing.T) {
	node := Serve(t, Options{Prefix: withFewDescriptors(), Set: []string{"log.retention.check.interval.ms=200"}})
	node.CreateTopic("wide", manyPartitions, "internal.segment.bytes=2000", "retention.bytes=100000")
	client := node.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	stored := 0
	produce := func() {
		t.Helper()
		records := make([]*kgo.Record, manyPartitions)
		for i := range records {
			records[i] = &kgo.Record{Topic: "wide", Partition: int32(i), Value: []byte(strings.Repeat("x", 500))}
		}
		if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		stored += manyPartitions
	}
	produce()
	leave := crowd(t, node.Kafka)
	for range 10 { // segments are rolled, flushed and their indexes written
		produce()
	}
	leaveHTTP := crowd(t, node.HTTP)
	produce()
	leaveHTTP()
	leave()
	produce()
	node.CreateTopic("afterwards", manyPartitions)

	consumer := node.Client(kgo.ConsumeTopics("wide"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	for read := 0; read < stored; {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("after %d of %d records: %v", read, stored, err)
		}
		read += fetches.NumRecords()
	}
	if status, body := node.Get("/readyz"); status != http.StatusOK {
		t.Errorf("readyz says %s", body)
	}
	log := node.Log()
	if strings.Contains(log, `"level":"ERROR"`) {
		t.Error("the log has errors")
	}
	if told := strings.Count(log, `"descriptors":`); told == 0 || told > 6 { // a minute, each listener and the logs
		t.Errorf("%d lines tell of the lack of descriptors", told)
	}
	node.Stop()
}
