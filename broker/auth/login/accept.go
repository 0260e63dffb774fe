package login

import (
	"context"
	"net"
	"time"

	"github.com/firnlog/firn/broker/wire"
)

// Accept is the server side of Client.LogIn, for a listener that does not use the Kafka protocol afterwards. It reads
// nothing beyond the login. The caller must use the returned connection instead of conn; it is closed if the SCRAM
// credential used to log in is deleted.
func (l *Listener) Accept(ctx context.Context, conn net.Conn) (_ net.Conn, principal string, err error) {
	info := &wire.Conn{Listener: l.name, Local: conn.LocalAddr(), Remote: conn.RemoteAddr()}
	open, cut := context.WithCancel(context.WithoutCancel(ctx))
	session := l.NewSession(info, cut)
	if err := bounded(ctx, conn, func(ctx context.Context) (err error) {
		for info.Context = ctx; err == nil && !session.LoggedIn(); {
			err = session.serveOne(conn)
		}
		return err
	}); err != nil {
		session.Close()
		return nil, "", err
	}
	// Close asynchronously: closing a TLS connection may block, and the session's cut callback must not.
	context.AfterFunc(open, func() { _ = conn.Close() })
	return &accepted{Conn: conn, session: session}, info.Principal(), nil
}

// serveOne reads one request of the SASL exchange from conn, and writes its response.
func (s *Session) serveOne(conn net.Conn) error {
	frame, err := readFrame(conn)
	if err != nil {
		return err
	}
	req, err := wire.ParseHeader(frame)
	if err != nil || !Handles(req.Key) {
		return errNoSASL
	}
	if err := s.Admit(req.Key, int32(len(frame)), time.Now()); err != nil {
		return err
	}
	reply := s.Handle(&req)
	if reply.Response != nil {
		await(s.conn.Context, reply.Wait)
		for _, chunk := range reply.Response.Chunks() {
			if _, err := conn.Write(chunk.Bytes); err != nil {
				return err
			}
		}
	}
	return reply.Close
}

// accepted is an authenticated connection. Closing it also closes its SASL session.
type accepted struct {
	net.Conn
	session *Session
}

func (a *accepted) Close() error {
	a.session.Close()
	return a.Conn.Close()
}
