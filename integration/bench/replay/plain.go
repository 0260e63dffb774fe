//go:build linux

package replay

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// Plain is a list of unsigned HTTP requests to an S3 server. A fixed number is in flight, and none is repeated.
type Plain struct {
	Address  string
	InFlight int
	Ranges   []Range
	// Put writes each range as an object instead of reading it.
	Put bool
	// Discard drops the bodies in the kernel, as Fetch does, instead of reading them into memory.
	Discard bool
}

// Range is a part of an object.
type Range struct {
	Path           string // with the bucket
	Position, Size int64
}

// Run makes all requests and returns how long they took.
func (p Plain) Run(ctx context.Context) (time.Duration, error) {
	var largest int64
	for _, r := range p.Ranges {
		largest = max(largest, r.Size)
	}
	shared := make([]byte, largest) // the body of every PUT
	var next atomic.Int64
	group, ctx := errgroup.WithContext(ctx)
	began := time.Now()
	for range p.InFlight {
		group.Go(func() error {
			conn, release, err := dial(ctx, p.Address)
			if err != nil {
				return err
			}
			defer release()
			responses, buffer := bufio.NewReader(conn), shared
			if !p.Put && !p.Discard {
				buffer = make([]byte, largest)
			}
			for i := next.Add(1) - 1; i < int64(len(p.Ranges)); i = next.Add(1) - 1 {
				r := p.Ranges[i]
				if err := p.request(conn, responses, r, buffer[:r.Size]); err != nil {
					return fmt.Errorf("plain request for %s: %w", r.Path, err)
				}
			}
			return nil
		})
	}
	err := group.Wait()
	return time.Since(began), err
}

func (p Plain) request(conn net.Conn, responses *bufio.Reader, r Range, buffer []byte) error {
	const head = "%s %s HTTP/1.1\r\nHost: %s\r\n%s\r\n\r\n"
	method, header := http.MethodGet, fmt.Sprintf("Range: bytes=%d-%d", r.Position, r.Position+r.Size-1)
	status, size, body := http.StatusPartialContent, r.Size, []byte(nil)
	if p.Put {
		method, header = http.MethodPut, fmt.Sprintf("Content-Length: %d", r.Size)
		status, size, body = http.StatusOK, 0, buffer
	}
	request := net.Buffers{fmt.Appendf(nil, head, method, r.Path, p.Address, header), body}
	if _, err := request.WriteTo(conn); err != nil {
		return err
	}
	response, err := http.ReadResponse(responses, nil) //nolint:bodyclose // the body is taken from the connection
	if err != nil {
		return err
	}
	if response.StatusCode != status || response.ContentLength != size {
		return fmt.Errorf("got %s with %d bytes, want %d bytes", response.Status, response.ContentLength, size)
	}
	if p.Discard {
		buffered, _ := responses.Discard(responses.Buffered()) // it cannot fail within the buffer
		return discard(conn, int(size)-buffered)
	}
	_, err = io.ReadFull(responses, buffer[:size])
	return err
}
