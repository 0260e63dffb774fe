//go:build integration

package guards

import (
	"context"
	"encoding/binary"
	"flag"
	"io"
	"net"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/firntest"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
)

var fullSize = flag.Bool("full-size", false, "send the largest requests that are accepted, which takes minutes")

// The users, who all have the same password. Only admin has any permissions.
const admin, alice, nobody, password = "admin", "alice", "nobody", "s3cr3t"

// startNode starts a node with all listeners, ACLs, and the budget that it has under a limit of 512 MiB.
func startNode(t testing.TB, settings ...string) *firn.Node {
	return firntest.Start(t, nodeSettings(settings...)...)
}

// startNodeWith is startNode with dependencies, which firntest does not take.
func startNodeWith(t testing.TB, deps firn.Dependencies, settings ...string) *firn.Node {
	cfg, err := firn.LoadConfig(firn.Sources{DataDir: t.TempDir(), Set: append(nodeSettings(settings...),
		"firn.http.listener=127.0.0.1:0", "firn.log.dirs.reserve.bytes=0",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1")})
	if err != nil {
		t.Fatal(err)
	}
	node, err := firn.Start(t.Context(), cfg, deps)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return node
}

func nodeSettings(settings ...string) []string {
	return append([]string{
		"listeners=SASL_PLAINTEXT://127.0.0.1:0", "firn.registry.listener=127.0.0.1:0", "sasl.enabled.mechanisms=PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule " +
			`required user_admin="s3cr3t" user_alice="s3cr3t" user_nobody="s3cr3t";`,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin",
		"auto.create.topics.enable=false", "queued.max.request.bytes=67108864",
	}, settings...)
}

// allocated returns the bytes that the process allocates during a call, including garbage.
func allocated(call func()) int64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	call()
	runtime.ReadMemStats(&after)
	return int64(after.TotalAlloc - before.TotalAlloc)
}

// client is a connection to the Kafka listener.
type client struct{ net.Conn }

func connect(t testing.TB, node *firn.Node, user string) client {
	conn, err := net.Dial("tcp", node.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	c := client{conn}
	c.must(t, &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"})
	c.must(t, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00" + user + "\x00" + password)})
	return c
}

// outcome is what a request has cost the node.
type outcome struct {
	response                  kmsg.Response // nil if the node closed the connection
	sent, received, allocated int64
}

func (c client) send(t testing.TB, request kmsg.Request) (o outcome) {
	t.Helper()
	frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, request, 1)
	var length [4]byte
	var err error
	o.sent, o.allocated = int64(len(frame)), allocated(func() {
		if _, err = c.Write(frame); err == nil {
			_, err = io.ReadFull(c, length[:])
		}
	})
	if err != nil {
		return o
	}
	body := make([]byte, binary.BigEndian.Uint32(length[:]))
	o.response, o.received = request.ResponseKind(), int64(len(body))
	header := 4
	if request.IsFlexible() && request.Key() != wire.KeyApiVersions {
		header++
	}
	if _, err = io.ReadFull(c, body); err == nil {
		err = o.response.ReadFrom(body[header:])
	}
	if err != nil {
		t.Fatal(err)
	}
	return o
}

// latest gives a request without a version the highest one.
func latest[R kmsg.Request](request R) R {
	if api, _ := wire.LookupAPI(request.Key()); request.GetVersion() == 0 {
		request.SetVersion(api.Max)
	}
	return request
}

// must sends a request until its coordinator is ready, and requires success.
func (c client) must(t testing.TB, request kmsg.Request) kmsg.Response {
	t.Helper()
	loading := []kafka.Errno{kafka.CoordinatorLoadInProgress, kafka.CoordinatorNotAvailable, kafka.NotCoordinator}
	for attempt := 0; ; attempt++ {
		response := c.send(t, latest(request)).response
		codes := apitest.Errors(response)
		if response != nil && len(codes) == 0 {
			return response
		}
		if response == nil || !slices.Contains(loading, codes[0]) || attempt == 3000 {
			t.Fatalf("%T failed: %v", request, codes)
		}
		retry.Sleep(context.Background(), 10*time.Millisecond) // as a client does
	}
}

func (c client) createTopic(t testing.TB, name string, partitions int32, configs ...kmsg.CreateTopicsRequestTopicConfig) kafka.TopicID {
	return c.must(t, &kmsg.CreateTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{
		{Topic: name, NumPartitions: partitions, ReplicationFactor: 1, Configs: configs},
	}}).(*kmsg.CreateTopicsResponse).Topics[0].TopicID
}

// startCoordinators creates the internal topics and waits until they are loaded.
func (c client) startCoordinators(t testing.TB) {
	for kind := range int8(2) {
		c.must(t, &kmsg.FindCoordinatorRequest{CoordinatorType: kind, CoordinatorKeys: []string{"any"}})
	}
	c.must(t, &kmsg.OffsetFetchRequest{Version: 7, Group: "any"})
	c.must(t, apitest.Names{TransactionalID: "any"}.Request(wire.KeyInitProducerID))
}
