//go:build integration

package main

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// TestTheNewestRecordsOfATopicWithHoles: -o -N counts the records that it prints, and no other offsets.
//
// The newest N records are correct despite gaps and markers.
func TestTheNewestRecordsOfATopicWithHoles(t *testing.T) {
	s := compactedNode(t)
	s.ok(t, "", "topic create transactions")
	client, err := kgo.NewClient(kgo.SeedBrokers(s.broker), kgo.TransactionalID("t"), kgo.DefaultProduceTopic("transactions"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
		if err := client.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		records := []*kgo.Record{kgo.StringRecord("a"), kgo.StringRecord("b"), kgo.StringRecord("c")}
		if err := client.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if err := client.EndTransaction(context.Background(), end); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		line    string
		records int
	}{
		{"compacted -o -10", 10},
		{"compacted -o -50", 10},
		{"compacted -o -50 -n 3", 3},
		{"compacted -o -50 --filter-key 1", 1},
		{"compacted -o 900", 10},
		{"transactions -o -10 --isolation read_committed", 6},
		{"transactions -o -5 --isolation read_committed", 5},
		{"transactions -o -10 --isolation read_uncommitted", 9},
		{"transactions -o -7 --isolation read_uncommitted", 7},
		{"transactions -o -7:-2 --isolation read_uncommitted", 5},
		{"transactions -o -7 --isolation read_uncommitted --group new", 7},
		{"transactions -o -10 --isolation read_uncommitted --print-control-records", 10},
	} {
		got := firn(t, "", s.args("consume "+c.line+" --no-progress")...)
		if got.status != 0 || strings.Count(got.out, "\n") != c.records || got.err != "" {
			t.Errorf("consume %s: status %d\n%s%s", c.line, got.status, got.out, got.err)
		}
	}
}
