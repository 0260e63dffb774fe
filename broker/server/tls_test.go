package server

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

// secured is a server with TLS, all of whose clients are User:tls.
type secured struct {
	*running
	ca   *certtest.CA
	cuts chan func()
}

func startTLS(t testing.TB, on network.Network, dispatch Dispatch, configure ...func(*Config)) *secured {
	s := &secured{ca: certtest.NewCA("ca"), cuts: make(chan func(), 10)}
	s.running = listening(t, on, "127.0.0.1:0", dispatch, configure...)
	s.UseTLS("PLAINTEXT", s)
	s.begin()
	return s
}

func (s *secured) Accept(ctx context.Context, conn net.Conn, cut func()) (*tls.Conn, string, error) {
	s.cuts <- cut
	above := tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{s.ca.Issue("n", "n").TLS()}, DynamicRecordSizingDisabled: true})
	return above, "User:tls", above.HandshakeContext(ctx)
}

func (*secured) Forget(*tls.Conn) {}

func (s *secured) over(conn net.Conn) *client {
	return &client{tls.Client(conn, &tls.Config{ServerName: "n", RootCAs: s.ca.Pool()}), s.t}
}

func TestRegionsOfEverySizeGoThroughTLS(t *testing.T) {
	file := newSegment(t, 1<<20)
	var regions [][2]int64
	for _, edge := range []int64{smallMemory / 2, recordBytes, sealedPiece, sealedTogether, 900_000} {
		for _, off := range []int64{-43, -42, -10, -9, 0, 1} {
			regions = append(regions, [2]int64{7, edge + off})
		}
	}
	var references counted
	s := startTLS(t, network.TCP(), regionServer(file, &references, regions))
	c := s.over(s.dial())
	for i := range regions {
		c.send(request(int32(i)))
	}
	for i, region := range regions {
		file.check(t, c.expect(int32(i)), region)
	}
	c.Close()
	s.stop()
	references.check(t)
}

// trickle reads a byte a second for a while.
type trickle struct {
	net.Conn
	slowly, total int
}

func (c *trickle) Read(p []byte) (int, error) {
	if c.slowly > 0 {
		c.slowly--
		time.Sleep(time.Second)
		p = p[:1]
	}
	n, err := c.Conn.Read(p)
	c.total += n
	return n, err
}

// A client that reads one byte per second keeps its connection.
func TestASlowReaderOfTLSIsOnlyCutWhenItStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		piece := bytes.Repeat([]byte("0123456"), 100)
		const pieces = 10_000
		s := startTLS(t, network.NewMemory(), func(_ context.Context, req *wire.Request) wire.Reply {
			return wire.Reply{Response: chunks(req.CorrelationID, slices.Repeat([]wire.Chunk{{Bytes: piece}}, pieces)...)}
		})
		line := &trickle{Conn: s.dial()}
		c := s.over(line)
		c.send(request(1))
		line.slowly = 100
		if !bytes.Equal(c.expect(1), bytes.Repeat(piece, pieces)) {
			t.Error("the answer has other bytes")
		}
		if size := len(piece) * pieces; line.total > size+size/500 {
			t.Errorf("%d bytes for an answer of %d: small chunks are not joined", line.total, size)
		}
		c.send(request(2))
		time.Sleep(Defaults().FrameTimeout + 2*contendedStall)
		if s.open() != 0 {
			t.Error("a client that takes nothing stays")
		}
	})
}

func TestAStopEndsHandshakesAndAnswersWhatIsOwedThroughTLS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s *secured
		s = startTLS(t, network.NewMemory(), func(_ context.Context, req *wire.Request) wire.Reply {
			return wire.Reply{Wait: s.draining, Response: text(req, req.Conn.Principal())}
		})
		s.dial()
		c := s.over(s.dial())
		c.send(request(1))
		synctest.Wait()
		began := time.Now()
		s.cancel()
		if got := string(c.expect(1)); got != "User:tls" {
			t.Errorf("the principal is %s", got)
		}
		if _, err := c.frame(); err != io.EOF {
			t.Errorf("the end is %v", err)
		}
		s.stop()
		if time.Since(began) > lingerMax {
			t.Errorf("the stop takes %v", time.Since(began))
		}
	})
}

func TestSendingThroughTLSAllocatesNothingForARecord(t *testing.T) {
	if raceEnabled {
		t.Skip("allocations are not those of the program under the race detector")
	}
	near, far := net.Pipe()
	defer near.Close()
	with := &secured{running: &running{t: t}, ca: certtest.NewCA("ca"), cuts: make(chan func(), 1)}
	go io.Copy(io.Discard, with.over(near))
	c := newConnection(t.Context(), New(discard(), newRegistry(), network.NewMemory(), Defaults(), echo), "PLAINTEXT", far)
	defer c.cancel()
	c.secure(with)
	if err := c.sender.tls.shakeHands(); err != nil {
		t.Fatal(err)
	}
	c.sender.conn = &endless{} // so that the client's work does not count
	const pieces = 5
	file := newSegment(t, pieces*sealedPiece)
	for limit, chunk := range map[float64]wire.Chunk{ // a handle for each buffer of the pool
		0:          {Bytes: file.data[:100]},
		1:          {Bytes: file.data},
		1 + pieces: file.chunk(0, pieces*sealedPiece, new(counted)),
	} {
		response := chunks(1, chunk)
		if got := testing.AllocsPerRun(20, func() {
			if err := errors.Join(c.sender.add(response), c.sender.flush()); err != nil {
				t.Fatal(err)
			}
		}); got > limit {
			t.Errorf("%d bytes: %v allocations, want %v", chunk.Size(), got, limit)
		}
		response.Release()
	}
}
