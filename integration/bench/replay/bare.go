//go:build linux

package replay

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/firnlog/firn/broker/record"
)

// BareTopic is the topic of what goes to a Bare.
const BareTopic = "bare"

// Bare is a server that does only what no broker can leave out: it reads a batch, checks its CRC, writes it to a file
// and answers; and it sends from the file with sendfile. It knows the requests of this package and no others, and all
// batches of a partition are the same to it. What it reaches is what a machine can give.
type Bare struct {
	Dir string
	// SegmentBytes, if it is not 0, has a file synced when it is so large, and the oldest removed beyond RetentionBytes.
	// Nothing can be fetched then.
	SegmentBytes, RetentionBytes int64
}

// Serve closes the listener and returns when the context ends.
func (b Bare) Serve(ctx context.Context, listener net.Listener) error {
	logs := &bareLogs{Bare: b, byPartition: map[int32]*bareLog{}}
	var mu sync.Mutex // guards failures
	var failures error
	err := serveEach(ctx, listener, func(conn net.Conn) {
		c := bareConn{conn: conn, logs: logs, buffer: make([]byte, bareBuffer)}
		if err := c.serve(); !errors.Is(err, io.EOF) && ctx.Err() == nil {
			mu.Lock()
			defer mu.Unlock()
			failures = errors.Join(failures, err)
		}
	})
	return errors.Join(err, failures, logs.close())
}

const (
	// bareBuffer holds the largest request.
	bareBuffer = 2 << 20
	// bareReadAhead is how much is read beyond a request: what follows it is served by the same calls.
	bareReadAhead = 64 << 10
	// bareAnswers is how many go out in one write. More would leave a client with four in flight without work.
	bareAnswers = 2
)

type bareConn struct {
	conn       net.Conn
	logs       *bareLogs
	buffer     []byte
	from, to   int // of what is read and not served
	unanswered int // Produce requests
}

func (c *bareConn) serve() error {
	const keyAt = 4
	answers := bytes.Repeat(producedWell(BareTopic), bareAnswers)
	for {
		request, err := c.next()
		if err != nil {
			return err
		}
		if kmsg.Key(binary.BigEndian.Uint16(request[keyAt:])) == kmsg.Fetch {
			err = c.fetch(request)
		} else if err = c.produce(request); err == nil && (c.unanswered == bareAnswers || c.lacks() > 0) {
			_, err = c.conn.Write(answers[:len(answers)/bareAnswers*c.unanswered])
			c.unanswered = 0
		}
		if err != nil {
			return err
		}
	}
}

// lacks is how many bytes must come for the next request to be whole, or for its size to be known.
func (c *bareConn) lacks() int {
	if c.to-c.from < 4 {
		return 4 - (c.to - c.from)
	}
	return 4 + int(binary.BigEndian.Uint32(c.buffer[c.from:])) - (c.to - c.from)
}

// next is the next request, with its size.
func (c *bareConn) next() ([]byte, error) {
	for c.lacks() > 0 {
		if c.from > 0 {
			c.from, c.to = 0, copy(c.buffer, c.buffer[c.from:c.to])
		}
		end := c.to + c.lacks()
		if end > len(c.buffer)-bareReadAhead {
			return nil, fmt.Errorf("a request of %d bytes", end)
		}
		n, err := c.conn.Read(c.buffer[c.to:max(end+4, bareReadAhead)])
		if err != nil {
			return nil, err
		}
		c.to += n
	}
	begin := c.from
	c.from = c.to + c.lacks()
	return c.buffer[begin:c.from], nil
}

// Where the body of a request begins, and where that of a Produce has its partition: behind no transactional id, acks,
// the time-out, one topic with its name, and the count of one partition.
const (
	bodyAt      = 4 + 2 + 2 + 4 + 2 + len(clientID) + 1
	partitionAt = bodyAt + 1 + 2 + 4 + 1 + 1 + len(BareTopic) + 1
)

func (c *bareConn) produce(request []byte) error {
	size, width := binary.Uvarint(request[partitionAt+4:])
	batch := record.Batch(request[partitionAt+4+width:][:size-1])
	if err := batch.VerifyCRC(); err != nil {
		return err
	}
	c.unanswered++
	return c.logs.of(int32(binary.BigEndian.Uint32(request[partitionAt:]))).append(batch)
}

func (c *bareConn) fetch(frame []byte) error {
	request := kmsg.FetchRequest{Version: fetchVersion}
	if err := request.ReadFrom(frame[bodyAt:]); err != nil {
		return err
	}
	asked := request.Topics[0].Partitions[0]
	file, position, size := c.logs.of(asked.Partition).find(asked.FetchOffset, int64(asked.PartitionMaxBytes))
	const tags = 3 // none of the partition, of the topic and of the answer
	head := binary.AppendUvarint(make([]byte, beforeFetchedName+len(BareTopic)+behindFetchedName), uint64(size)+1)
	binary.BigEndian.PutUint32(head, uint32(int64(len(head))-4+size+tags))
	if _, err := c.conn.Write(head); err != nil {
		return err
	}
	if err := sendFile(c.conn.(*net.TCPConn), file, position, size); err != nil {
		return err
	}
	_, err := c.conn.Write(make([]byte, tags))
	return err
}

func sendFile(conn *net.TCPConn, file int, position, size int64) (failure error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	end := position + size
	err = raw.Write(func(socket uintptr) bool {
		for failure = nil; position < end && (failure == nil || errors.Is(failure, unix.EINTR)); {
			_, failure = unix.Sendfile(int(socket), file, &position, int(end-position))
		}
		return !errors.Is(failure, unix.EAGAIN)
	})
	return errors.Join(err, failure)
}
