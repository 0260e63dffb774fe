package admin

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/security/keystore"
	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

// inMemory runs a server until the test ends, and returns what connects to it from a host.
func inMemory(t *testing.T, s *Server) (dial func(from string) net.Conn) {
	hosts := network.NewMemory()
	listener, err := hosts.Host("node").Listen(t.Context(), "node:9644")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- s.Run(t.Context(), listener) }()
	t.Cleanup(func() { <-ended })
	return func(from string) net.Conn {
		conn, err := hosts.Host(from).Dial(t.Context(), "node:9644")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		conn.SetDeadline(time.Now().Add(time.Hour))
		return conn
	}
}

func TestHandshakesOfOneHostWaitForTheirPlaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const places = 64
		ca := certtest.NewCA("ca")
		settings := map[string]string{"ssl.keystore.key": string(ca.Issue("node", "node").PEM())}
		store, err := keystore.Open(func(key string) (string, error) { return settings[key], nil })
		if err != nil {
			t.Fatal(err)
		}
		s, _ := serverWith(Access{TLS: store})
		dial, goOn := inMemory(t, s), make(chan struct{})
		var answered atomic.Int32
		slow := &tls.Config{ServerName: "node", RootCAs: ca.Pool(), VerifyConnection: func(tls.ConnectionState) error {
			answered.Add(1)
			<-goOn
			return nil
		}}
		for range places + 3 {
			go tls.Client(dial("busy"), slow).HandshakeContext(t.Context())
		}
		go tls.Client(dial("other"), slow).HandshakeContext(t.Context())
		synctest.Wait()
		if answered.Load() != places+1 {
			t.Errorf("%d handshakes are under way", answered.Load())
		}
		close(goOn)
		synctest.Wait()
		if answered.Load() != places+4 {
			t.Errorf("%d handshakes in all: places are not given back", answered.Load())
		}
	})
}

func TestACallerWithoutALoginHoldsLittleAndNotForLong(t *testing.T) {
	for header, want := range map[string]string{
		"Content-Length: 10": "401 Unauthorized",
		"Cookie: " + strings.Repeat("x", 2*maxHeaderBytes): "431 Request Header",
	} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := serverWith(withRights())
			conn := inMemory(t, s)("client")
			go io.WriteString(conn, "POST "+view.PathPins+" HTTP/1.1\r\nHost: localhost\r\n"+header+"\r\n\r\n")
			if got, err := io.ReadAll(conn); err != nil || !strings.Contains(string(got), want) {
				t.Errorf("%.20s: %q, %v", header, got, err)
			}
		})
	}
}

func TestAnAnswerMayTakeLongButMustBeTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := serverWith(Access{})
		var givenUp atomic.Bool
		s.server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(2 * requestTimeout)
			err := r.Context().Err()
			if err != nil {
				t.Errorf("the time for the request ends its handler: %v", err)
			}
			for err == nil {
				_, err = w.Write(make([]byte, 64<<10))
			}
			givenUp.Store(true)
		})
		io.WriteString(inMemory(t, s)("client"), "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")
		time.Sleep(responseTimeout + time.Second)
		if !givenUp.Load() {
			t.Error("the answer is still held")
		}
	})
}
