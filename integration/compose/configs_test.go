//go:build integration && linux

package compose

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/firnlog/firn/integration/process"
)

// deployment is a configuration that was written for Apache Kafka.
type deployment struct {
	name       string
	containers []container
	clients    []client // the first one produces and consumes
	// script holds the settings that the start script of Kafka's image derives, and format its arguments for the storage
	// tool. Only Kafka gets them.
	script, format string
	// onlyFirn says why Kafka 4.4 is not compared.
	onlyFirn string
}

// container is a service of a compose file, or a pod.
type container struct {
	host    string
	env     string // a variable in each line
	files   map[string]string
	volume  string
	port    string // PUBLISHED:OWN
	command string
}

// times makes several containers of one, numbered from 1. # stands for the number.
func (c container) times(count int) (all []container) {
	for i := range count {
		number := strings.NewReplacer("#", fmt.Sprint(i+1)).Replace
		one := c
		one.host, one.env, one.port, one.files = number(c.host), number(c.env), number(c.port), maps.Clone(c.files)
		for name, text := range c.files {
			if strings.HasSuffix(name, ".properties") {
				one.files[name] = number(text)
			}
		}
		all = append(all, one)
	}
	return all
}

// client uses one listener.
type client struct {
	advertised       string // the addresses that it must be told, in the order of the brokers' ids
	tls, certificate bool
	mechanism        string
}

const clientPassword = "alice-secret"

// hostNames are all that the deployments have, for the nodes' certificate.
var hostNames = []string{"kafka", "kafka-1", "kafka-2", "kafka-3"}

// TestConfigurationsWrittenForKafkaWork runs each deployment with firn's image in the place of Kafka's. A single node
// with a volume is then replaced by a new container, which must have the records.
func TestConfigurationsWrittenForKafkaWork(t *testing.T) {
	needEngine(t)
	img, stores := firnImage(t), makeStores(t, hostNames)
	for _, d := range deployments(stores) {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			e := newEngine(t, d.containers)
			var runs []*run
			for _, c := range d.containers {
				runs = append(runs, e.start(img, c))
			}
			d.use(e, runs, stores)
			if c := d.containers[0]; len(runs) == 1 && c.volume != "" {
				runs[0].stop(t)
				d.clients[0].awaitBrokers(e, []*run{e.start(img, c)}, stores)
				consumeAll(t, d.clients[0].connect(e, stores, clientPassword, kgo.ConsumeTopics("events")), eventCount)
			}
		})
	}
}

const eventCount = 100

// use checks what each listener advertises and whom it rejects, and sends records through a replicated topic.
func (d deployment) use(e *engine, runs []*run, stores map[string]string) {
	t := e.t
	for _, c := range d.clients {
		c.awaitBrokers(e, runs, stores)
		if c.mechanism == "" && !c.certificate {
			continue
		}
		stranger := c
		stranger.certificate = c.certificate && c.mechanism != ""
		if _, err := brokersOf(t.Context(), stranger.connect(e, stores, "wrong", kgo.RequestRetries(0))); err == nil {
			t.Errorf("%s lets a client in that has not shown who it is", c.advertised)
		}
	}
	first := d.clients[0]
	writer := first.connect(e, stores, clientPassword, kgo.DefaultProduceTopic("events"))
	replicas := int16(len(strings.Fields(first.advertised)))
	if _, err := kadm.NewClient(writer).CreateTopic(t.Context(), 1, replicas, nil, "events"); err != nil {
		t.Fatal(err)
	}
	produceAll(t, writer, eventCount)
	consumeAll(t, first.connect(e, stores, clientPassword, kgo.ConsumeTopics("events")), eventCount)
}

// awaitBrokers waits until the client is told of all brokers, and compares their addresses.
func (c client) awaitBrokers(e *engine, runs []*run, stores map[string]string) {
	t, want := e.t, strings.Fields(c.advertised)
	t.Helper()
	var got []string
	asking := c.connect(e, stores, clientPassword, kgo.RequestRetries(0))
	process.Eventually(t, "the brokers are at "+c.advertised, func(ctx context.Context) bool {
		if slices.ContainsFunc(runs, (*run).hasEnded) {
			t.Fatal("a container has ended")
		}
		got, _ = brokersOf(ctx, asking)
		return len(got) >= len(want)
	})
	if !slices.Equal(got, want) {
		t.Fatalf("the brokers are advertised at %v, want %v", got, want)
	}
}

func brokersOf(ctx context.Context, client *kgo.Client) (addresses []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	response, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil {
		return nil, err
	}
	slices.SortFunc(response.Brokers, func(a, b kmsg.MetadataResponseBroker) int { return int(a.NodeID - b.NodeID) })
	for _, broker := range response.Brokers {
		addresses = append(addresses, fmt.Sprint(broker.Host, ":", broker.Port))
	}
	return addresses, nil
}

func (c client) connect(e *engine, stores map[string]string, password string, options ...kgo.Opt) *kgo.Client {
	e.t.Helper()
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM([]byte(stores["ca.pem"]))
	var own []tls.Certificate
	if c.certificate {
		pair, err := tls.X509KeyPair([]byte(stores["alice.pem"]), []byte(stores["alice.key"]))
		e.check(err)
		own = append(own, pair)
	}
	options = append(options, kgo.SeedBrokers(strings.Fields(c.advertised)[0]), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.UnknownTopicRetries(-1), kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
			conn, err := e.dial(ctx, address)
			if err != nil || !c.tls {
				return conn, err
			}
			host, _, _ := net.SplitHostPort(address)
			return tls.Client(conn, &tls.Config{ServerName: host, RootCAs: trusted, Certificates: own}), nil
		}))
	switch c.mechanism {
	case "PLAIN":
		options = append(options, kgo.SASL(plain.Auth{User: "alice", Pass: password}.AsMechanism()))
	case "SCRAM-SHA-512":
		options = append(options, kgo.SASL(scram.Auth{User: "alice", Pass: password}.AsSha512Mechanism()))
	}
	connected, err := kgo.NewClient(options...)
	e.check(err)
	e.t.Cleanup(connected.Close)
	return connected
}
