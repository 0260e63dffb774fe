package server

import (
	"context"
	"errors"
)

// errNoResponse means that a handler has given up on a reply, as it does when the connection is closing.
var errNoResponse = errors.New("the handler returned no response")

// responseReservation is the memory reserved for a response before its size is known. Once the response is built, its
// actual size is charged instead, even if that exceeds the limit. A writer does not wait for the reservation while its
// connection has unsent responses in memory, because only sending them frees that memory.
const responseReservation = 1 << 20

// suspend implements wire.Conn.Suspend. It releases the request's reserved response memory until resume is called.
func (c *connection) suspend() (resume func()) {
	c.info.BeforeWait()
	c.server.responseMemory.Adjust(-responseReservation)
	return func() { c.server.responseMemory.Adjust(responseReservation) }
}

// writeReplies is the connection's writer: it waits for each queued reply in turn and sends it. Replies that are ready
// together are sent together.
func (c *connection) writeReplies() {
	defer close(c.writer)
	var held *pendingReply // dequeued, but not ready in time for the previous batch
	batch := make([]pendingReply, 0, c.server.config.MaxInFlightReplies)
	for {
		first, ok := c.nextReply(held)
		if !ok {
			return
		}
		c.await(&first)
		batch, held = c.readyReplies(append(batch[:0], first))
		err := c.send(batch)
		c.queuedReplies.Add(-int64(len(batch)))
		clear(batch)
		if err != nil {
			c.abandon(held, err)
			return
		}
	}
}

// nextReply returns the next reply in order, without waiting for it to be ready; false at the end of the connection.
func (c *connection) nextReply(held *pendingReply) (pendingReply, bool) {
	if held != nil {
		return *held, true
	}
	reply, ok := <-c.queue
	return reply, ok
}

// readyReplies appends the queued replies that are ready to batch. It returns the first unready one as held.
func (c *connection) readyReplies(batch []pendingReply) (ready []pendingReply, held *pendingReply) {
	for len(batch) < cap(batch) {
		select {
		case reply, ok := <-c.queue:
			if !ok {
				return batch, nil
			}
			if !reply.ready() {
				return batch, &reply
			}
			batch = append(batch, reply)
		default:
			return batch, nil
		}
	}
	return batch, nil
}

// await blocks until the reply is ready or the connection ends.
func (c *connection) await(reply *pendingReply) {
	if reply.Wait == nil {
		return
	}
	select {
	case <-reply.Wait:
	case <-c.info.Context.Done():
	}
}

func (r *pendingReply) ready() bool {
	if r.Wait == nil {
		return true
	}
	select {
	case <-r.Wait:
		return true
	default:
		return false
	}
}

// abandon ends the connection after a failure and releases the queued replies.
func (c *connection) abandon(held *pendingReply, err error) {
	c.cancel() // closes the connection, which ends the reader, which closes the queue
	c.server.logger.Debug("failed to send response", "remote", c.info.Remote.String(), "err", err)
	if held != nil {
		c.settle(*held)
		c.queuedReplies.Add(-1)
	}
	for reply := range c.queue {
		c.settle(reply)
		c.queuedReplies.Add(-1)
	}
}

// send completes and sends a batch of replies, and always releases them. If one fails, those before it are still
// sent.
func (c *connection) send(batch []pendingReply) error {
	for len(batch) > 0 {
		completed, failure := c.completeSome(batch)
		err := errors.Join(failure, c.sendCompleted(batch[:completed]))
		batch = batch[completed:]
		if err != nil {
			for _, lost := range batch {
				c.settle(lost)
			}
			return err
		}
	}
	return nil
}

// sentTogether is the amount of response memory at which the writer stops building further responses and sends those
// that it has.
const sentTogether = 256 << 10

// completeSome builds responses in order until they reach sentTogether bytes or one fails, and returns their number.
func (c *connection) completeSome(batch []pendingReply) (completed int, err error) {
	size := int64(0)
	for i := range batch {
		if size >= sentTogether {
			return i, nil
		}
		if err := c.complete(&batch[i]); err != nil {
			return i, err
		}
		size += batch[i].bytes
	}
	return len(batch), nil
}

// sendCompleted sends completed responses and releases them.
func (c *connection) sendCompleted(batch []pendingReply) error {
	c.sender.stall, c.sender.look = c.server.config.IdleTimeout, c.server.config.IdleTimeout
	if c.held.Load() > 0 || c.queuedReplies.Load() > int64(len(batch)) {
		c.sender.stall = min(c.server.config.FrameTimeout, c.server.config.IdleTimeout)
		c.sender.look = min(contendedStall, c.sender.stall)
	}
	began := c.clock()
	err := c.put(batch)
	ended := c.clock()
	for i := range batch {
		batch[i].api.recordResponse(&batch[i], began, ended)
		if wait := batch[i].Response.Throttle(); wait > 0 {
			c.mute(wait)
		}
		c.settle(batch[i])
	}
	return err
}

// put writes completed responses to the connection.
func (c *connection) put(batch []pendingReply) error {
	defer c.sender.reset()
	for i := range batch {
		if err := c.sender.add(batch[i].Response); err != nil {
			return err
		}
	}
	return c.sender.flush()
}

// complete builds the response of a ready reply. It fails if the connection ended before the reply was ready. Once
// Finish is called, Cancel is not. It waits for response memory unless the connection already holds some, because
// that memory is only released by sending. As in awaitRoom, a Produce response never waits.
func (c *connection) complete(reply *pendingReply) (err error) {
	if !reply.ready() {
		return context.Cause(c.info.Context)
	}
	finish := reply.Finish
	if finish != nil {
		select {
		case <-c.holds: // discard a stale signal
		default:
		}
		if reply.produce || c.held.Load() > 0 {
			c.server.responseMemory.Adjust(responseReservation)
		} else if err := c.server.responseMemory.Take(c.info.Context, responseReservation, c.holds); err != nil {
			return err
		}
		reply.Finish, reply.Cancel = nil, nil
		defer func() {
			if recovered := recover(); recovered != nil {
				c.server.responseMemory.Adjust(-responseReservation)
				err = c.panicked(recovered)
			}
		}()
		reply.Response = finish()
		c.charge(reply, responseReservation)
	}
	if finish != nil || reply.Wait != nil {
		reply.times.ready = c.clock()
	}
	if reply.Response == nil {
		return errNoResponse
	}
	return nil
}
