package login

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	failureDelay = 100 * time.Millisecond
	loginFailed  = 58
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// door is a running service with one listener.
type door struct {
	*Listener
	t       testing.TB
	service *Service
}

func newDoor(t testing.TB, via network.Network, config Config, first ...access.Credential) *door {
	t.Helper()
	config.MaxFrameBytes, config.FailureDelay = 512<<10, failureDelay
	service, err := New(Options{
		Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry(), Network: via,
		Listeners: map[string]Config{"L": config}, FirstUsers: first,
	})
	must(t, err)
	ctx, ended := t.Context(), make(chan error)
	go func() { ended <- service.Run(ctx) }()
	t.Cleanup(func() { must(t, <-ended) })
	return &door{Listener: service.Listener("L"), t: t, service: service}
}

func byPassword() Config {
	return Config{Mechanisms: []string{Plain, ScramSHA256, ScramSHA512}, Passwords: map[string]Secret{"alice": "plain-secret"}}
}

func credentialsOf(t testing.TB, user, password string, mechanisms ...access.Mechanism) []access.Credential {
	t.Helper()
	credentials, err := NewCredentials(user, password, access.MinIterations, mechanisms...)
	must(t, err)
	return credentials
}

// has makes these all the users of the metadata.
func (d *door) has(credentials ...access.Credential) {
	img := *image.Empty()
	img.ClusterID[0] = 1
	next := &img
	for _, credential := range credentials {
		next = next.WithCredential(credential)
	}
	d.service.Apply(next, image.Delta{Reset: true})
}

// knock is a session after its handshake.
func (d *door) knock(mechanism string) *Session {
	d.t.Helper()
	s := d.NewSession(&wire.Conn{Context: context.Background(), Remote: &net.TCPAddr{}}, func() {})
	_, reply := s.handshake(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism})
	must(d.t, reply.Close)
	return s
}

func say(s *Session, message string) *kmsg.SASLAuthenticateResponse {
	response, _ := s.authenticate(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte(message)})
	return response.(*kmsg.SASLAuthenticateResponse)
}

// connect logs in as a node does. It returns the client's end and the principal, or the client's error.
func (d *door) connect(client Client) (net.Conn, string, error) {
	near, far := net.Pipe()
	result := make(chan error)
	go func() { result <- client.LogIn(d.t.Context(), near) }()
	accepted, principal, rejected := d.Accept(d.t.Context(), far)
	err := <-result
	if (err == nil) != (rejected == nil) {
		d.t.Errorf("the client says %v, the listener %v", err, rejected)
	}
	if accepted != nil {
		d.t.Cleanup(func() { accepted.Close() })
	}
	return near, principal, err
}
