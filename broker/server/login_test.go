package server

import (
	"context"
	"encoding/binary"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/login"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

const (
	loginDelay    = 100 * time.Millisecond
	loginLifetime = time.Minute
)

// startWithLogins runs a server that answers with the principal: to a Fetch, after a second.
func startWithLogins(t *testing.T, on network.Network) *running {
	t.Helper()
	r := &running{t: t, registry: newRegistry(), network: on, ended: make(chan struct{})}
	logins, err := login.New(login.Options{Logger: discard(), Registerer: r.registry, Listeners: map[string]login.Config{
		"PLAINTEXT": {
			Mechanisms: []string{login.Plain, login.ScramSHA256}, Passwords: map[string]login.Secret{"alice": "a", "bob": "b"},
			MaxSession: map[string]time.Duration{login.Plain: loginLifetime}, MaxFrameBytes: 32 << 10, FailureDelay: loginDelay,
			Node: &login.Client{User: "bob"},
		},
	}})
	if err != nil {
		t.Fatal(err)
	}
	r.Server = New(discard(), r.registry, on, Defaults(), func(_ context.Context, req *wire.Request) wire.Reply {
		reply := wire.Reply{Response: text(req, req.Conn.Principal())}
		if req.Key == wire.KeyFetch {
			ready := make(chan struct{})
			time.AfterFunc(time.Second, func() { close(ready) })
			reply.Wait = ready
		}
		return reply
	})
	r.RequireLogins(logins)
	address, err := r.Listen(t.Context(), "PLAINTEXT", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	r.address, r.cancel = address.String(), cancel
	go func() {
		defer close(r.ended)
		r.err = r.Run(ctx)
	}()
	t.Cleanup(r.stop)
	return r
}

func withLogins(t *testing.T, body func(t *testing.T, r *running)) {
	synctest.Test(t, func(t *testing.T) { body(t, startWithLogins(t, network.NewMemory())) })
}

func saslHandshake(version int16, mechanism string) []byte {
	return requestOf(wire.KeySASLHandshake, version, 17, (&kmsg.SASLHandshakeRequest{Mechanism: mechanism}).AppendTo(nil)...)
}

func bareMessage(message string) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(message))), message...)
}

func saslAuthenticate(version int16, user, password string) []byte {
	return requestOf(wire.KeySASLAuthenticate, version, 36, bareMessage("\x00"+user+"\x00"+password)...)
}

// expectCode reads an answer that begins with an error code.
func (c *client) expectCode(correlationID int32, code uint16) []byte {
	c.t.Helper()
	body := c.expect(correlationID)
	if got := binary.BigEndian.Uint16(body); got != code {
		c.t.Fatalf("the answer to %d has code %d, want %d", correlationID, got, code)
	}
	return body
}

func (c *client) logIn(version int16, user, password string, code uint16) *client {
	c.t.Helper()
	c.send(saslHandshake(1, login.Plain), saslAuthenticate(version, user, password))
	c.expectCode(17, 0)
	c.expectCode(36, code)
	return c
}

func (c *client) expectUser(user string) {
	c.t.Helper()
	c.send(request(3))
	if string(c.expect(3)) != "User:"+user {
		c.t.Errorf("the connection is not of %s", user)
	}
}

func TestRequestBeforeAuthenticationClosesConnection(t *testing.T) {
	withLogins(t, func(t *testing.T, r *running) {
		claim := func(size uint32, frame []byte) []byte {
			return append(binary.BigEndian.AppendUint32(nil, size), frame[4:8]...)
		}
		versions, begun := requestOf(wire.KeyApiVersions, 0, 18), saslHandshake(1, login.Plain)
		for name, frames := range map[string][][]byte{ // all but the last are answered
			"a request":                   {versions, request(3)},
			"a request within the login":  {begun, request(3)},
			"a login without a handshake": {saslAuthenticate(1, "alice", "a")},
			"two handshakes":              {begun, begun},
			"versions again and again":    {versions, versions, versions, versions},
			"the start of 100 MB":         {claim(100e6, requestOf(wire.KeyProduce, 3, 0))},
			"the start of large versions": {claim(32<<10+1, versions)},
			"the start of a large login":  {begun, claim(32<<10+1, saslAuthenticate(1, "", ""))},
			"a large bare message":        {saslHandshake(0, login.Plain), {0, 0, 0x80, 1}},
			"a negative length":           {saslHandshake(0, login.Plain), {0xff, 0xff, 0xff, 0xff}},
			"2³¹ bytes in a small frame":  {begun, requestOf(wire.KeySASLAuthenticate, 1, 36, 0x7f, 0xff, 0xff, 0xff)},
			"a million tagged fields":     {begun, requestOf(wire.KeySASLAuthenticate, 2, 36, 1, 0xc0, 0x84, 0x3d)},
		} {
			c, began := r.dial(), time.Now()
			c.send(frames...)
			for range frames[1:] {
				c.receive()
			}
			c.expectClosed()
			if time.Since(began) > lingerMax {
				t.Errorf("%s: closed after %v", name, time.Since(began))
			}
		}
		began := time.Now()
		r.dial().expectClosed()
		if time.Since(began) != login.Timeout {
			t.Errorf("a silent client is closed after %v", time.Since(began))
		}
	})
}

// An unauthenticated client cannot take memory from others.
func TestUnauthenticatedClientsHaveSeparateMemory(t *testing.T) {
	withLogins(t, func(t *testing.T, r *running) {
		for range 600 {
			r.dial().send(saslHandshake(0, login.Plain), []byte{0, 0, 0x80, 0, 1, 2, 3, 4}) // of 32 KiB
		}
		synctest.Wait()
		if own, shared := r.ofLogins.Used(), r.requests.Used(); own != loginMemory || shared != 0 {
			t.Errorf("strangers hold %d bytes of their own and %d of the users'", own, shared)
		}
		r.dial().logIn(1, "alice", "a", 0).expectUser("alice")
		time.Sleep(login.Timeout + time.Second)
		if r.ofLogins.Used() != 0 || r.open() != 1 {
			t.Errorf("%d bytes and %v connections are left", r.ofLogins.Used(), r.open())
		}
	})
}

func TestFailedAuthenticationIsDelayedAndBlocksNoOther(t *testing.T) {
	withLogins(t, func(t *testing.T, r *running) {
		began := time.Now()
		var guessing []*client
		for range 1000 {
			c := r.dial()
			c.send(slices.Concat(saslHandshake(1, login.Plain), saslAuthenticate(1, "alice", "x"), saslAuthenticate(1, "alice", "a")))
			c.expectCode(17, 0)
			guessing = append(guessing, c)
		}
		r.dial().logIn(1, "alice", "a", 0).expectUser("alice")
		if time.Since(began) > 0 {
			t.Errorf("a good login has waited for %v", time.Since(began))
		}
		for _, c := range guessing {
			c.expectCode(36, 58)
			if time.Since(began) != loginDelay {
				t.Fatalf("refused after %v", time.Since(began))
			}
		}
		guessing[0].expectClosed()
		if time.Since(began) != loginDelay+lingerMax {
			t.Errorf("closed after %v: the client must have time to read the answer alone", time.Since(began))
		}
		c := r.dial()
		c.send(saslHandshake(1, "GSSAPI"))
		if !strings.Contains(string(c.expectCode(17, 33)), login.ScramSHA256) {
			t.Error("the mechanisms are not listed")
		}
		c.expectClosed()
		const failed = socketServer + "failed_authentication_total"
		if err := testutil.GatherAndCompare(r.registry, strings.NewReader("# HELP "+failed+" Connections that failed to authenticate.\n"+
			"# TYPE "+failed+" counter\n"+failed+`{listener="PLAINTEXT"} 1001`+"\n"), failed); err != nil {
			t.Error(err)
		}
	})
}

func TestAHandshakeOfVersion0IsFollowedByBareMessages(t *testing.T) {
	withLogins(t, func(t *testing.T, r *running) {
		for _, message := range []string{"\x00alice\x00a", "\x00alice\x00x", "1234", "\x01", ""} {
			c := r.dial()
			c.send(slices.Concat(saslHandshake(0, login.Plain), bareMessage(message), request(3)))
			c.expectCode(17, 0)
			if message != "\x00alice\x00a" {
				c.expectClosed()
			} else if answer, err := c.frame(); err != nil || len(answer) > 0 || string(c.expect(3)) != "User:alice" {
				t.Errorf("the answer is %q, %v", answer, err)
			}
		}
	})
}

func TestALoginIsRenewedBetweenRequests(t *testing.T) {
	withLogins(t, func(t *testing.T, r *running) {
		c := r.dial().logIn(1, "alice", "a", 0)
		for _, pause := range []time.Duration{loginLifetime * 9 / 10, loginLifetime * 9 / 10} {
			time.Sleep(pause)
			c.send(requestOf(wire.KeyFetch, 4, 1), saslHandshake(1, login.Plain), saslAuthenticate(1, "alice", "a"), request(3))
			c.expect(1)
			c.expectCode(17, 0)
			if body := c.expectCode(36, 0); int64(binary.BigEndian.Uint64(body[len(body)-8:])) != loginLifetime.Milliseconds() {
				t.Errorf("the answer is %x", body)
			}
			c.expect(3)
		}
		time.Sleep(2 * loginLifetime)
		began := time.Now()
		c.logIn(1, "alice", "a", 0).logIn(1, "alice", "a", 0)
		if time.Since(began) != time.Second {
			t.Errorf("two renewals within %v", time.Since(began))
		}
		c.send(saslAuthenticate(1, "bob", "b"))
		c.expectCode(36, 34)
		c.expectUser("alice")
	})
}

func TestALoginThatIsOverClosesAtTheNextRequest(t *testing.T) {
	withLogins(t, func(t *testing.T, r *running) {
		asNode := func(user string) *client {
			c := r.dial()
			if err := (&login.Client{Mechanism: login.Plain, User: user, Password: login.Secret(user[:1])}).LogIn(t.Context(), c); err != nil {
				t.Fatal(err)
			}
			return c
		}
		node, others := asNode("bob"), []*client{r.dial().logIn(0, "alice", "a", 0), r.dial().logIn(1, "bob", "b", 0), asNode("alice")}
		time.Sleep(loginLifetime + time.Second)
		node.expectUser("bob")
		for _, c := range others {
			c.send(request(3))
			c.expectClosed()
		}
	})
}

// Reauthentication loses no request, and keeps the user and mechanism.
func TestARenewalChangesNeitherUserNorMechanism(t *testing.T) {
	withLogins(t, func(_ *testing.T, r *running) {
		r.dial().logIn(1, "alice", "a", 0).logIn(1, "bob", "b", 58).expectClosed()
		c := r.dial().logIn(1, "alice", "a", 0)
		c.send(saslHandshake(1, login.ScramSHA256))
		c.expectCode(17, 33)
		c.expectClosed()
	})
}

func TestASilentConnectionOfADeletedUserIsClosed(t *testing.T) {
	r := startWithLogins(t, network.TCP())
	carol, err := login.NewCredentials("carol", "c", access.MinIterations, access.ScramSHA256)
	if err != nil {
		t.Fatal(err)
	}
	r.logins.Apply(image.Empty().WithCredential(carol[0]), image.Delta{Reset: true})
	c, other := r.dial(), r.dial().logIn(1, "alice", "a", 0)
	if err := (&login.Client{Mechanism: login.ScramSHA256, User: "carol", Password: "c"}).LogIn(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	c.expectUser("carol")
	r.logins.Apply(image.Empty(), image.Delta{CredentialsChanged: []access.CredentialID{carol[0].ID()}})
	c.expectClosed()
	other.expectUser("alice")
}
