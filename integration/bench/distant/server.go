package distant

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/crc32"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// ControlPath takes a Control as JSON and responds with a Usage, without a delay. It is no valid bucket name.
const ControlPath = "/_control"

// Control changes a server.
type Control struct {
	// Instant turns the delays off until the next Control.
	Instant bool
	// Replace, if it is set, names a bucket that becomes a copy of the bucket With. Without that, it becomes empty.
	Replace, With string
}

// Usage is what a server has been asked for since its start.
type Usage struct {
	Requests int64
	Sent     int64 // bytes of response bodies
}

// Server is the S3 server.
type Server struct {
	model          *objectstoretest.Distant
	instant        atomic.Bool
	requests, sent atomic.Int64

	mu      sync.Mutex // guards the fields below
	buckets map[string]bucket
	uploads map[string]*upload
	serial  int // of the last multipart upload or ETag
}

// NewServer returns an empty server whose delays are on.
func NewServer() *Server {
	return &Server{model: objectstoretest.NewDistant(1), buckets: map[string]bucket{}, uploads: map[string]*upload{}}
}

// Serve responds to requests until the context ends.
func (s *Server) Serve(ctx context.Context, listener net.Listener) error {
	server := &http.Server{Handler: s, ReadHeaderTimeout: time.Minute}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == ControlPath {
		s.control(w, r)
		return
	}
	s.requests.Add(1)
	if err := s.serve(w, r); err != nil {
		panic(http.ErrAbortHandler) // the client has gone, or has sent less than it announced
	}
}

func (s *Server) control(w http.ResponseWriter, r *http.Request) {
	var c Control
	if err := json.NewDecoder(r.Body).Decode(&c); err != nil {
		http.Error(w, `send JSON such as {"Instant":true}: `+err.Error(), http.StatusBadRequest)
		return
	}
	s.instant.Store(c.Instant)
	if c.Replace != "" {
		s.mu.Lock()
		s.buckets[c.Replace] = slices.Clone(s.buckets[c.With])
		s.mu.Unlock()
	}
	_ = json.NewEncoder(w).Encode(Usage{Requests: s.requests.Load(), Sent: s.sent.Load()}) // the client notices
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) error {
	if r.ContentLength < 0 || r.ContentLength > maxBodyBytes {
		return s.send(w, r, failure(http.StatusBadRequest, "InvalidRequest"))
	}
	body := make([]byte, r.ContentLength)
	err := s.transfer(r.Context(), 0, [][]byte{body}, func(step []byte) error {
		_, err := io.ReadFull(r.Body, step)
		return err
	})
	if err != nil {
		return err
	}
	if declared := r.Header.Get("X-Amz-Checksum-Crc32c"); declared != "" && declared != checksum(body) {
		return s.send(w, r, failure(http.StatusBadRequest, "BadDigest"))
	}
	return s.send(w, r, s.execute(w.Header(), r, body))
}

// maxBodyBytes is the limit of Amazon S3.
const maxBodyBytes = 5 << 30

func checksum(body []byte) string {
	crc := crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli))
	return base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc))
}

func (s *Server) send(w http.ResponseWriter, r *http.Request, reply response) error {
	size := 0
	for _, piece := range reply.body {
		size += len(piece)
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", strconv.Itoa(size))
	w.WriteHeader(reply.status) // it stays in a buffer until the first step
	if r.Method == http.MethodHead {
		reply.body = nil
	}
	return s.transfer(r.Context(), s.model.FirstByte(), reply.body, func(step []byte) error {
		s.sent.Add(int64(len(step)))
		_, err := w.Write(step)
		return err
	})
}

const (
	// firstStepBytes is small, so that the first byte is on time. A small object takes one step.
	firstStepBytes = 32 << 10
	// stepBytes takes 6.6 ms. Smaller steps would need more timers and system calls.
	stepBytes = 512 << 10
	// maxCatchUp is how much lost time a transfer may make up for: that of late timers, but not that of a slow client.
	maxCatchUp = 10 * time.Millisecond
)

// transfer waits for a latency, and then moves the pieces in steps, each when the rate of a request allows its end.
func (s *Server) transfer(ctx context.Context, latency time.Duration, pieces [][]byte, move func([]byte) error) error {
	due, most := time.Now().Add(latency), firstStepBytes
	for _, piece := range pieces {
		for len(piece) > 0 {
			size := min(len(piece), most)
			if earliest := time.Now().Add(-maxCatchUp); due.Before(earliest) {
				due = earliest
			}
			due = due.Add(time.Duration(size) * time.Second / objectstoretest.DistantBytesPerSecond)
			if err := s.await(ctx, due); err != nil {
				return err
			}
			if err := move(piece[:size]); err != nil {
				return err
			}
			piece, most = piece[size:], stepBytes
		}
	}
	return s.await(ctx, due)
}

func (s *Server) await(ctx context.Context, due time.Time) error {
	if left := time.Until(due); left > 0 && !s.instant.Load() {
		return retry.Sleep(ctx, left)
	}
	return nil
}
