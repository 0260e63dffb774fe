//go:build (integration || release) && linux

package upgrade

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/lake"
)

// The archives from feature level 11 on have these topics too. Their backup is on by default.
const (
	indexedTopic   = "indexed"   // has an index of its keys and of the header n
	markedTopic    = "marked"    // has importedRows, whose transaction markers have the rows' timestamps
	customersTopic = "customers" // has a managed table without the field email, and with a schema context
)

// indexedValues fill a segment that is large enough to get an index.
func indexedValues() (values []string) {
	for n := range oldSegmentRecords {
		values = append(values, fmt.Sprint(n, strings.Repeat(".", 256<<10)))
	}
	return values
}

// sendCustomer writes the customer of the current round.
func (s *site) sendCustomer() {
	s.t.Helper()
	value := fmt.Appendf(nil, `{"number":%d,"email":"customer@example.com"}`, s.round)
	must(s.t, s.client.ProduceSync(s.t.Context(), &kgo.Record{Topic: customersTopic, Value: value}).FirstErr())
}

// expectLevel11 checks the index, the markers and the table of an archive that has them.
func (s *site) expectLevel11() {
	s.t.Helper()
	if s.topics[indexedTopic] == nil {
		return
	}
	awaitShown(s, 1, view.PathTier, "the index covers the topic", func(status view.TierStatus) bool {
		return slices.ContainsFunc(status.Partitions, func(p view.TierPartition) bool {
			return p.Topic == indexedTopic && p.Index != nil && p.Index.Objects > 0 && p.Index.PendingBytes == 0
		})
	})
	for _, search := range []string{"--key " + oldKey(7), "--header n=7"} {
		if got := s.firn("", "consume "+indexedTopic+" "+search); got != indexedValues()[7]+"\n" {
			s.t.Errorf("%s finds %.30q", search, got)
		}
	}

	reader, err := kgo.NewClient(kgo.SeedBrokers(s.broker), kgo.ConsumeTopics(markedTopic), kgo.KeepControlRecords())
	must(s.t, err)
	defer reader.Close()
	s.await("a marker has the time of its row", func(ctx context.Context) bool {
		return slices.ContainsFunc(reader.PollFetches(ctx).Records(), func(r *kgo.Record) bool {
			return r.Attrs.IsControl() && r.Timestamp.Before(historyBegins)
		})
	})
	s.expectCustomers()
}

func (s *site) advanceCustomers() {
	s.t.Helper()
	if s.topics[indexedTopic] != nil {
		s.sendCustomer()
		s.expectCustomers()
	}
}

func (s *site) expectCustomers() {
	s.t.Helper()
	type customer struct {
		Number int64  `parquet:"number,optional"`
		Email  string `parquet:"email,optional"`
	}
	var want []customer
	for round := range s.round + 1 {
		want = append(want, customer{Number: int64(round)})
	}
	s.await("the table has each customer once, without the email", func(ctx context.Context) bool {
		rows, err := lake.Read[customer](ctx, siteStore+"/lake/old/"+customersTopic)
		slices.SortFunc(rows, func(a, b customer) int { return int(a.Number - b.Number) })
		return err == nil && slices.Equal(rows, want)
	})
}
