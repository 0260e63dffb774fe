//go:build integration

package importing

import (
	"bytes"
	"context"
	"encoding/binary"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

func TestMain(m *testing.M) { testbed.Main(m) }

// site is a cluster with the topic t, whose commands reach it over connections that a test can watch.
type site struct {
	*testbed.Cluster
	onRequest   func(kmsg.Key) // called after a request was written
	refuseUntil atomic.Int64   // in Unix milliseconds
	old         bool           // the brokers seem not to know DescribeTransactions
	// unstableFetches counts the OffsetFetch requests that do not ask for stable offsets.
	unstableFetches atomic.Int64
}

func atSite(t *testing.T, nodes int, settings []string, body func(s *site)) {
	t.Helper()
	settings = append(settings, "transaction.state.log.num.partitions=3", "offsets.topic.num.partitions=3")
	testbed.InCluster(t, 1, nodes, settings, func(c *testbed.Cluster) {
		c.Begin(c.Voters...)
		testbed.Try(c.Admin().CreateTopic(c.Ctx(), 1, int16(nodes), nil, "t")).OrFail(c.T)
		c.Sleep(time.Second)
		s := &site{Cluster: c}
		s.setQuota(1 << 40) // it never throttles, but makes runs start with a small window
		body(s)
	})
}

func (s *site) context() context.Context {
	return cli.WithDial(s.T.Context(), func(ctx context.Context, network, address string) (net.Conn, error) {
		if s.refuses() {
			time.Sleep(testbed.LAN)
			return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
		}
		limited, cancel := context.WithTimeout(ctx, 5*time.Second) // like the dialer that this one replaces
		defer cancel()
		conn, err := s.Dial(limited, network, address)
		if err != nil && limited.Err() != nil && ctx.Err() == nil {
			err = &net.OpError{Op: "dial", Net: network, Err: os.ErrDeadlineExceeded}
		}
		if err != nil {
			return nil, err
		}
		return watchedConn{conn, s}, nil
	})
}

func (s *site) refuses() bool { return time.Now().UnixMilli() < s.refuseUntil.Load() }

type watchedConn struct {
	net.Conn
	site *site
}

func (c watchedConn) Write(request []byte) (int, error) {
	if c.site.refuses() {
		_ = c.Close()
	}
	n, err := c.Conn.Write(request)
	key := kmsg.Key(binary.BigEndian.Uint16(request[4:]))
	if key == kmsg.OffsetFetch && request[len(request)-2] == 0 { // RequireStable precedes the empty list of tags
		c.site.unstableFetches.Add(1)
	}
	if c.site.onRequest != nil {
		c.site.onRequest(key)
	}
	return n, err
}

func (c watchedConn) Read(to []byte) (int, error) {
	n, err := c.Conn.Read(to)
	if c.site.refuses() {
		_ = c.Close()
		return 0, &net.OpError{Op: "read", Err: syscall.ECONNRESET}
	}
	if at := bytes.Index(to[:n], []byte{0, byte(kmsg.DescribeTransactions), 0, 0, 0, 0, 0}); at >= 0 && c.site.old {
		to[at] = 0x7f // an entry of ApiVersions
	}
	return n, err
}

// at returns a channel that is closed when the commands have sent their nth request of a kind. They call now first.
func (s *site) at(key kmsg.Key, nth int64, now func()) <-chan struct{} {
	var count atomic.Int64
	reached := make(chan struct{})
	s.onRequest = func(sent kmsg.Key) {
		if sent == key && count.Add(1) == nth {
			now()
			close(reached)
		}
	}
	return reached
}

func (s *site) setQuota(bytesPerSecond float64) {
	s.Must(testbed.Try(s.Admin().AlterClientQuotas(s.Ctx(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new("firn")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: bytesPerSecond, Remove: bytesPerSecond == 0}},
	}})).OrFail(s.T)[0].Err)
	s.Sleep(100 * time.Millisecond)
}

// coordinator returns the coordinator of the only open transaction.
func (s *site) coordinator() int {
	open := testbed.Try(s.Admin().ListTransactions(s.Ctx(), nil, []string{"Ongoing"})).OrFail(s.T).Sorted()
	s.Equal("open transactions", len(open), 1)
	return int(open[0].Coordinator)
}

// outages are the failures that a run outlasts.
func outages() map[string]func(*site) {
	return map[string]func(*site){
		"coordinator killed": func(s *site) { s.Crash(machine.LoseNothing, s.coordinator()) },
		"leader killed":      func(s *site) { s.Crash(machine.LoseNothing, s.LeaderOf("t", 0)) },
		"cluster restarted": func(s *site) {
			s.Crash(machine.LoseNothing, s.Voters...)
			time.Sleep(22 * time.Second)
			s.Start(s.Voters...)
		},
	}
}

// expectNumbers checks that the committed records of t have the keys of want, in that order.
func (s *site) expectNumbers(want []string) (records []*kgo.Record) {
	s.Helper()
	records = s.CommittedRecords("t")
	for i, record := range records[:min(len(records), len(want))] {
		if string(record.Key) != want[i] {
			s.Fatalf("record %d has the key %s, want %s", i, record.Key, want[i])
		}
	}
	s.Equal("committed records", len(records), len(want))
	return records
}
