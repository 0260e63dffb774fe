package remote

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"syscall"

	"github.com/firnlog/firn/internal/system/watchdog"
)

// socketConn pairs a wrapped net.Conn with its underlying socket, which the wrapper would otherwise hide.
type socketConn struct {
	net.Conn
	socket syscall.RawConn
}

// followUpload reports TCP acknowledgments from the store as progress of a PUT or POST request, until stop is called.
// Reads of the request body are not enough to show progress: the kernel buffers megabytes, so on a slow link minutes
// can pass between two reads, or after the last one.
func followUpload(request *http.Request) (followed *http.Request, stop func()) {
	if request.Method != http.MethodPut && request.Method != http.MethodPost {
		return request, func() {}
	}
	var used atomic.Pointer[socketConn]
	trace := &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) {
		conn := info.Conn
		if secure, ok := conn.(*tls.Conn); ok {
			conn = secure.NetConn()
		}
		if own, ok := conn.(*socketConn); ok {
			used.Store(own)
		}
	}}
	var acked uint64
	stop = watchdog.Poll(request.Context(), func() bool {
		before := acked
		if conn := used.Load(); conn != nil {
			acked = ackedBytes(conn.socket)
		}
		return acked != before
	})
	return request.WithContext(httptrace.WithClientTrace(request.Context(), trace)), stop
}
