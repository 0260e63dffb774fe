//go:build integration && long

package clients

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/firnlog/firn/integration/launch"
)

// kafkaProxy forwards connections to a broker. If it has versions, it offers no others, and a request with another
// fails the test.
type kafkaProxy struct {
	t        *testing.T
	address  string
	versions *kversion.Versions
	fetches  atomic.Int64

	mu     sync.Mutex // guards the fields below
	broker string
	ctx    context.Context
	hangUp context.CancelFunc
}

func startKafkaProxy(t *testing.T, versions *kversion.Versions) *kafkaProxy {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &kafkaProxy{t: t, address: listener.Addr().String(), versions: versions, hangUp: func() {}}
	var running sync.WaitGroup
	running.Go(func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			running.Go(func() { p.serve(client) })
		}
	})
	t.Cleanup(func() {
		listener.Close()
		running.Wait()
	})
	return p
}

// startProxiedMigration gives Kafka a second listener, which advertises the proxy, and returns its real address.
func startProxiedMigration(t *testing.T, p *kafkaProxy) (*migration, string) {
	member, address, err := launch.AloneWith(t.Context(), "PROXIED")
	if err != nil {
		t.Fatal(err)
	}
	p.route(address)
	return startMigration(t, member, "advertised.listeners=PLAINTEXT://"+member.Address()+",PROXIED://"+p.address,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,PROXIED:PLAINTEXT"), address
}

// route closes all connections. New ones go to a broker, or are closed if that is "".
func (p *kafkaProxy) route(broker string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hangUp()
	p.broker = broker
	p.ctx, p.hangUp = context.WithCancel(p.t.Context())
}

func (p *kafkaProxy) serve(client net.Conn) {
	defer client.Close()
	p.mu.Lock()
	ctx, address := p.ctx, p.broker
	p.mu.Unlock()
	if address == "" {
		return
	}
	broker, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer broker.Close()
	defer context.AfterFunc(ctx, func() { client.Close(); broker.Close() })()
	for request := readFrame(client); request != nil; request = readFrame(client) {
		response := p.exchange(broker, request)
		if response == nil {
			return
		}
		writeFrame(client, response)
	}
}

func (p *kafkaProxy) exchange(broker net.Conn, request []byte) []byte {
	key, version := kmsg.Key(binary.BigEndian.Uint16(request)), int16(binary.BigEndian.Uint16(request[2:]))
	if key == kmsg.Fetch {
		p.fetches.Add(1)
	}
	if p.versions != nil {
		newest, offered := p.versions.LookupMaxKeyVersion(key.Int16())
		if key == kmsg.ApiVersions {
			return p.apiVersions(version, newest).AppendTo(slices.Clone(request[4:8]))
		}
		if !offered || version > newest {
			p.t.Errorf("received %s version %d, which is not offered", key.Name(), version)
			return nil
		}
	}
	writeFrame(broker, request)
	return readFrame(broker)
}

func (p *kafkaProxy) apiVersions(version, newest int16) kmsg.Response {
	response := kmsg.NewPtrApiVersionsResponse()
	response.Version = version
	if version > newest {
		response.Version, response.ErrorCode = 0, kerr.UnsupportedVersion.Code
	}
	p.versions.EachMaxKeyVersion(func(key, newest int16) {
		if response.ErrorCode == 0 || key == kmsg.ApiVersions.Int16() {
			response.ApiKeys = append(response.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key, MaxVersion: newest})
		}
	})
	return response
}

// readFrame returns nil once the connection has ended.
func readFrame(conn net.Conn) []byte {
	var size uint32
	if binary.Read(conn, binary.BigEndian, &size) != nil {
		return nil
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(conn, frame); err != nil {
		return nil
	}
	return frame
}

// writeFrame leaves errors to the next read.
func writeFrame(conn net.Conn, frame []byte) {
	conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...))
}
