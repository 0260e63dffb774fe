package login

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/firnlog/firn/internal/kafka"
)

const (
	// nodeClientID is the client id with which nodes authenticate.
	nodeClientID = "firn-node"
	// maxNodeFrame limits the frame size in a SASL exchange between nodes. It can be small, because nodes do not use
	// bearer tokens.
	maxNodeFrame = 2 * maxScramMessage
	// correlationIDSize is the size of a correlation id, which is the entire response header in non-flexible versions.
	correlationIDSize = 4
)

// Client authenticates a node to another node, with PLAIN or SCRAM.
type Client struct {
	Mechanism string
	User      string
	Password  Secret
}

// LogIn performs the SASL exchange on a new connection. It reads nothing beyond that exchange. After an error, the
// connection must not be used.
func (c *Client) LogIn(ctx context.Context, conn net.Conn) error {
	if err := bounded(ctx, conn, func(ctx context.Context) error { return c.logIn(ctx, conn) }); err != nil {
		return fmt.Errorf("authenticate as %s with %s: %w", c.User, c.Mechanism, err)
	}
	return nil
}

func (c *Client) logIn(ctx context.Context, conn net.Conn) error {
	var offer kmsg.SASLHandshakeResponse
	if err := roundTrip(conn, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: c.Mechanism}, &offer); err != nil {
		return err
	}
	if code := kafka.Errno(offer.ErrorCode); code != kafka.None {
		return fmt.Errorf("the listener offers [%s]: %w", strings.Join(offer.SupportedMechanisms, ", "), code)
	}
	session, message, err := c.mechanism().Authenticate(ctx, conn.RemoteAddr().String())
	for done := false; err == nil && !done; {
		var response kmsg.SASLAuthenticateResponse
		if err := roundTrip(conn, &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: message}, &response); err != nil {
			return err
		}
		if code := kafka.Errno(response.ErrorCode); code != kafka.None {
			return fmt.Errorf("the other node rejected the username and password in sasl.jaas.config: %w", code)
		}
		done, message, err = session.Challenge(response.SASLAuthBytes)
	}
	return err
}

func (c *Client) mechanism() sasl.Mechanism {
	switch salted := (scram.Auth{User: c.User, Pass: string(c.Password)}); c.Mechanism {
	case ScramSHA256:
		return salted.AsSha256Mechanism()
	case ScramSHA512:
		return salted.AsSha512Mechanism()
	}
	return plain.Auth{User: c.User, Pass: string(c.Password)}.AsMechanism()
}

// bounded runs talk, and interrupts its reads and writes on conn when ctx ends or Timeout elapses.
func bounded(ctx context.Context, conn net.Conn, talk func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	if err := talk(ctx); stop() {
		return err
	}
	return ctx.Err()
}

func roundTrip(conn net.Conn, request kmsg.Request, response kmsg.Response) error {
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID(nodeClientID))
	if _, err := conn.Write(formatter.AppendRequest(nil, request, 0)); err != nil {
		return err
	}
	frame, err := readFrame(conn)
	if err != nil {
		return err
	}
	response.SetVersion(request.GetVersion())
	return response.ReadFrom(frame[correlationIDSize:])
}

var errNoSASL = errors.New("the other node does not use SASL: compare listener.security.protocol.map on both nodes")

func readFrame(from io.Reader) ([]byte, error) {
	var size uint32
	if err := binary.Read(from, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	if size < correlationIDSize || size > maxNodeFrame {
		return nil, errNoSASL
	}
	frame := make([]byte, size)
	_, err := io.ReadFull(from, frame)
	return frame, err
}
