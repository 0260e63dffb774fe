package api

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/quota"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

func withQuotas(t *testing.T, body func(t *testing.T, n *testNode)) {
	synctest.Test(t, func(t *testing.T) {
		n, window := newTestNode(t, nil), quota.Window{Samples: 11, Seconds: 1}
		n.handlers.options.Quotas = quota.New(quota.Config{Clients: window, Mutations: window})
		n.meta.Watch(n.handlers.options.Quotas.Apply)
		body(t, n)
	})
}

type quotaOp = kmsg.AlterClientQuotasRequestEntryOp

// quotaEntry takes an entity as "user=alice client-id", where a part without a name is the default.
func quotaEntry(entity string, ops ...quotaOp) kmsg.AlterClientQuotasRequestEntry {
	entry := kmsg.AlterClientQuotasRequestEntry{Ops: ops}
	for i, part := range strings.Fields(entity) {
		kind, name, named := strings.Cut(part, "=")
		entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: kind})
		if named {
			entry.Entity[i].Name = &name
		}
	}
	return entry
}

func (n *testNode) alterQuotas(entries ...kmsg.AlterClientQuotasRequestEntry) []kmsg.AlterClientQuotasResponseEntry {
	return ask[*kmsg.AlterClientQuotasResponse](n, &kmsg.AlterClientQuotasRequest{Entries: entries}, 1).Entries
}

func (n *testNode) setQuota(entity, key string, value float64) {
	n.t.Helper()
	if got := n.alterQuotas(quotaEntry(entity, quotaOp{Key: key, Value: value, Remove: value == 0}))[0]; got.ErrorCode != 0 {
		n.t.Fatal(deref(got.ErrorMessage))
	}
}

// An IP entity cannot be combined with a user, and has only one kind of quota.
func TestQuotasThatMakeNoSenseAreRefused(t *testing.T) {
	withQuotas(t, func(t *testing.T, n *testNode) {
		bytes := func(value float64) quotaOp { return quotaOp{Key: "producer_byte_rate", Value: value} }
		connections := quotaOp{Key: "connection_creation_rate", Value: 1}
		entries := []kmsg.AlterClientQuotasRequestEntry{
			quotaEntry("user=good", bytes(1), quotaOp{Key: "x", Remove: true}),
			quotaEntry("ip=10.0.0.1 user=a", connections), quotaEntry("ip", bytes(1)), quotaEntry("ip=10.0.0", connections),
			quotaEntry("user=a", bytes(1), connections), quotaEntry("user=b", quotaOp{Key: "x", Value: 1}),
			quotaEntry("", bytes(1)), quotaEntry("planet=a", bytes(1)), quotaEntry("user=", bytes(1)),
			quotaEntry("user=c", bytes(1), bytes(2)), quotaEntry("user=d user=e", bytes(1)),
			quotaEntry("user=twice", bytes(1)), quotaEntry("user=twice", bytes(2)),
		}
		for _, value := range []float64{0, -1, 1.5, 1e19, math.NaN(), math.Inf(1)} {
			entries = append(entries, quotaEntry(fmt.Sprint("client-id=", value), bytes(value)))
		}
		n.send(&kmsg.AlterClientQuotasRequest{Entries: entries, ValidateOnly: true}, 1).Response.Release()
		validated := n.meta.Image().QuotaCount()
		for i, got := range n.alterQuotas(entries...)[1:] {
			if kafka.Errno(got.ErrorCode) != kafka.InvalidRequest || got.ErrorMessage == nil {
				t.Errorf("entry %d: %+v", i+1, got)
			}
		}
		if stored := n.meta.Image().QuotaCount(); validated != 0 || stored != 1 {
			t.Errorf("%d quotas are stored by a validation, %d by the change", validated, stored)
		}
	})
}

func TestQuotaDefaultsAreStoredAndDescribed(t *testing.T) {
	withQuotas(t, func(t *testing.T, n *testNode) {
		for _, entity := range []string{"user", "client-id", "user client-id", "user=a", "client-id=b user=a"} {
			n.setQuota(entity, "producer_byte_rate", 5)
			n.setQuota(entity, "consumer_byte_rate", 6)
		}
		n.setQuota("ip=0:0:0:0:0:0:0:1", "connection_creation_rate", 7)
		for _, test := range []struct {
			filter string // the name * stands for any
			strict bool
			want   string
		}{
			{"", true, ""},
			{"user", true, "user 5 6"},
			{"user", false, "user 5 6; user client-id 5 6"},
			{"user=*", true, "user 5 6; user=a 5 6"},
			{"client-id=*", false, "client-id 5 6; user client-id 5 6; user=a client-id=b 5 6"},
			{"user=a client-id", false, ""},
			{"ip=0::1", true, "ip=::1 7"},
		} {
			req := &kmsg.DescribeClientQuotasRequest{Strict: test.strict}
			for _, part := range quotaEntry(test.filter).Entity {
				one := kmsg.DescribeClientQuotasRequestComponent{EntityType: part.Type, Match: part.Name}
				if part.Name == nil {
					one.MatchType = kmsg.QuotasMatchTypeDefault
				} else if *part.Name == "*" {
					one.MatchType, one.Match = kmsg.QuotasMatchTypeAny, nil
				}
				req.Components = append(req.Components, one)
			}
			var found []string
			for _, entry := range ask[*kmsg.DescribeClientQuotasResponse](n, req, 1).Entries {
				var words []string
				for i, part := range entry.Entity {
					words = append(words, part.Type)
					if part.Name != nil {
						words[i] += "=" + *part.Name
					}
				}
				for _, value := range entry.Values {
					words = append(words, fmt.Sprint(value.Value))
				}
				found = append(found, strings.Join(words, " "))
			}
			slices.Sort(found)
			if strings.Join(found, "; ") != test.want {
				t.Errorf("%+v: %q", test, found)
			}
		}
	})
}

func TestAClientWithoutAnIDHasTheDefaultQuota(t *testing.T) {
	withQuotas(t, func(t *testing.T, n *testNode) {
		id := n.createTopic("a", 1)
		n.setQuota("client-id", "producer_byte_rate", 1000)
		for _, acks := range []int16{acksAll, acksLeader} {
			req := produceRequest("a", id, 0, acks, batch(strings.Repeat("x", 15_000)))
			got := ask[*kmsg.ProduceResponse](n, req, 9)
			if want := len(req.AppendTo(nil)) - 10_000; int(got.ThrottleMillis) != want || got.Topics[0].Partitions[0].ErrorCode != 0 {
				t.Errorf("acks=%d: %+v, want a wait of %d ms", acks, got, want)
			}
			time.Sleep(time.Minute)
		}
	})
}

func TestAThrottledFetchKeepsItsSession(t *testing.T) {
	withQuotas(t, func(t *testing.T, n *testNode) {
		id := n.createTopic("a", 1)
		for range 2 {
			n.produce("a", 0, strings.Repeat("x", 13_000))
		}
		n.setQuota("user=ANONYMOUS", "consumer_byte_rate", 1000)
		fetch := func(session, epoch int32, offsets ...int64) *kmsg.FetchResponse {
			req, began := fetchRequest("a", id, offsets...), time.Now()
			req.SessionID, req.SessionEpoch, req.MaxWaitMillis = session, epoch, 500
			got := ask[*kmsg.FetchResponse](n, req, 12)
			if got.ErrorCode != 0 || got.ThrottleMillis < 3000 || session != 0 && got.SessionID != session || time.Since(began) > 0 {
				t.Fatalf("epoch %d, after %v: %+v", epoch, time.Since(began), got)
			}
			return got
		}
		expect := func(got *kmsg.FetchResponse, batches int) {
			t.Helper()
			if p := (fetched{got.Topics[0].Partitions[0]}); len(p.batches(t)) != batches || p.ErrorCode != 0 || p.HighWatermark != 2 {
				t.Errorf("%d batches, error %d, high watermark %d", len(p.batches(t)), p.ErrorCode, p.HighWatermark)
			}
		}
		first := fetch(0, 0, 0)
		expect(first, 1)
		if early := fetch(first.SessionID, 1, 1); len(early.Topics) > 0 {
			t.Errorf("%d topics are answered too early", len(early.Topics))
		}
		expect(fetch(0, -1, 1), 0) // sarama has no session, and wants to hear of each partition
		time.Sleep(time.Duration(first.ThrottleMillis) * time.Millisecond)
		expect(fetch(first.SessionID, 2), 1)
	})
}

func TestRequestTimeIsChargedToClientsAndNotToBrokers(t *testing.T) {
	withQuotas(t, func(t *testing.T, n *testNode) {
		n.setQuota("user", "request_percentage", 10)
		n.handlers.routes[wire.KeyMetadata] = func(ctx context.Context, req *wire.Request) wire.Reply {
			time.Sleep(1050 * time.Millisecond)
			return decodedNamed(n.handlers, n.handlers.metadata)(ctx, req)
		}
		req := kmsg.NewPtrMetadataRequest()
		if got := ask[*kmsg.MetadataResponse](n, req, 12).ThrottleMillis; got != 500 {
			t.Errorf("a client waits %d ms", got)
		}
		for id, want := range map[string]time.Duration{BrokerClientID + "2": 0, BrokerClientID + "gateway": time.Second} {
			reply := n.handlers.Dispatch(t.Context(), &wire.Request{
				Key: wire.KeyMetadata, Version: 12, ClientID: id, Body: req.AppendTo(nil), Conn: n.conn,
			})
			if got := reply.Response.Throttle(); got != want {
				t.Errorf("%s waits %v, want %v", id, got, want)
			}
		}
	})
}

func TestChangesOfTopicsAreRefusedOverTheirQuota(t *testing.T) {
	withQuotas(t, func(t *testing.T, n *testNode) {
		n.handlers.options.AutoCreateTopics = true
		n.setQuota("user", "controller_mutation_rate", 1)
		n.createTopic("a", 14) // three more than the bucket holds
		expect := func(code int16, waitMs int32, wantCode kafka.Errno, wantMs int32) {
			t.Helper()
			if kafka.Errno(code) != wantCode || waitMs != wantMs {
				t.Errorf("code %d and %d ms, want %d and %d", code, waitMs, wantCode, wantMs)
			}
		}
		create := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "b", NumPartitions: 2, ReplicationFactor: 1}}}
		created := ask[*kmsg.CreateTopicsResponse](n, create, 6)
		expect(created.Topics[0].ErrorCode, created.ThrottleMillis, kafka.ThrottlingQuotaExceeded, 3000)
		grown := ask[*kmsg.CreatePartitionsResponse](n,
			&kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "a", Count: 15}}}, 3)
		expect(grown.Topics[0].ErrorCode, grown.ThrottleMillis, kafka.ThrottlingQuotaExceeded, 3000)
		remove := &kmsg.DeleteTopicsRequest{TopicNames: []string{"a"}}
		deleted := ask[*kmsg.DeleteTopicsResponse](n, remove, 5)
		expect(deleted.Topics[0].ErrorCode, deleted.ThrottleMillis, kafka.ThrottlingQuotaExceeded, 3000)
		asked := ask[*kmsg.MetadataResponse](n,
			&kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr("c")}}}, 9)
		expect(asked.Topics[0].ErrorCode, asked.ThrottleMillis, kafka.UnknownTopicOrPartition, 0)
		created = ask[*kmsg.CreateTopicsResponse](n, create, 5) // whose clients do not know the code
		expect(created.Topics[0].ErrorCode, created.ThrottleMillis, kafka.None, 5000)
		time.Sleep(5 * time.Second)
		deleted = ask[*kmsg.DeleteTopicsResponse](n, remove, 5)
		expect(deleted.Topics[0].ErrorCode, deleted.ThrottleMillis, kafka.None, 0)
	})
}

// hungUp commits for a client that does not stay to hear of it.
type hungUp struct{ Metadata }

func (h hungUp) Propose(ctx context.Context, cmd command.Command) (any, error) {
	if _, err := h.Metadata.Propose(ctx, cmd); err != nil {
		return nil, err
	}
	return nil, context.Canceled
}

func TestAChangeOfQuotasIsAuditedThoughItsClientHangsUp(t *testing.T) {
	withQuotas(t, func(t *testing.T, n *testNode) {
		lines := n.secure()
		n.handlers.options.Metadata = hungUp{n.handlers.options.Metadata}
		got := n.alterQuotas(quotaEntry("user=a",
			quotaOp{Key: "producer_byte_rate", Value: 1}, quotaOp{Key: "consumer_byte_rate", Remove: true}))
		if kafka.Errno(got[0].ErrorCode) != kafka.RequestTimedOut || strings.Count(lines.String(), "outcome=unknown") != 2 {
			t.Errorf("code %d, and the lines %q", got[0].ErrorCode, lines)
		}
	})
}
