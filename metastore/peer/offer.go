package peer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

const (
	// spareOffers is how many unused reverse connections a node without a listener keeps open to each voter. The leader
	// needs separate ones for heartbeats and for entries.
	spareOffers = 2
	// maxHeldOffers limits the unused connections held for one node, which may include some from before its restart.
	maxHeldOffers = 8
	// offerRetry is the backoff before opening a new reverse connection after one has failed or was rejected.
	offerRetry = time.Second
	// offerLife is how long an unused reverse connection is kept before it is replaced, since an idle connection does not
	// reveal that the voter has lost power. It is shorter than a broker's session timeout.
	offerLife = 5 * time.Second
	// taken is the byte that a voter sends when it begins to use a reverse connection that another node has opened to it.
	taken byte = 1
)

// offers holds unused reverse connections until raft needs them. A node without a controller listener opens such
// connections so that the leader can reach it.
type offers struct {
	mu    sync.Mutex                  // guards the fields below
	held  map[kafka.UUID][]*heldOffer // by the offering node's metadata directory id, newest last
	added chan struct{}               // closed and replaced when an offer is added
}

type heldOffer struct {
	conn     net.Conn
	taken    bool          // guarded by offers.mu
	released chan struct{} // closed when hold has stopped reading from conn
}

func newOffers() *offers {
	return &offers{held: map[kafka.UUID][]*heldOffer{}, added: make(chan struct{})}
}

// hold keeps a reverse connection available until raft takes it, it is closed, or it expires, and reports whether raft
// took it. The other end sends nothing in the meantime.
func (o *offers) hold(directory kafka.UUID, conn net.Conn) (handedOver bool) {
	offer := &heldOffer{conn: conn, released: make(chan struct{})}
	defer close(offer.released)
	_ = conn.SetReadDeadline(time.Now().Add(2 * offerLife)) // the other end has closed it by then, or has vanished
	o.mu.Lock()
	o.held[directory] = append(o.held[directory], offer)
	if all := o.held[directory]; len(all) > maxHeldOffers {
		_ = all[0].conn.Close() // the oldest offer's hold call then removes it from held
	}
	close(o.added)
	o.added = make(chan struct{})
	o.mu.Unlock()

	_, _ = conn.Read(make([]byte, 1)) // returns when the connection is closed, expired or taken
	o.mu.Lock()
	defer o.mu.Unlock()
	o.remove(directory, offer)
	return offer.taken
}

// remove deletes offer from o.held. o.mu must be held.
func (o *offers) remove(directory kafka.UUID, offer *heldOffer) {
	var rest []*heldOffer
	for _, other := range o.held[directory] {
		if other != offer {
			rest = append(rest, other)
		}
	}
	o.held[directory] = rest
	if len(rest) == 0 {
		delete(o.held, directory)
	}
}

// take waits for a reverse connection from the node that owns directory, tells that node that it is now in use, and
// returns it.
func (o *offers) take(ctx context.Context, node *Node, directory kafka.UUID) (net.Conn, error) {
	for {
		offer, added := o.newest(directory)
		if offer == nil {
			select {
			case <-added:
				continue
			case <-ctx.Done():
				return nil, fmt.Errorf("the node with directory %s has no controller listener and has opened no reverse "+
					"connection: %w",
					directory, ctx.Err())
			}
		}
		_ = offer.conn.SetReadDeadline(time.Unix(1, 0))
		<-offer.released
		// From now on the connection is not read while it is idle, so a close would go unnoticed. Stop counting it as open.
		conn := owned{Conn: offer.conn, node: node, other: node.uncount(offer.conn)}
		deadline, _ := ctx.Deadline()
		_ = conn.SetDeadline(deadline)
		_, err := conn.Write([]byte{taken})
		if err == nil {
			err = conn.SetDeadline(time.Time{})
		}
		if err == nil {
			return conn, nil
		}
		_ = conn.Close()
	}
}

// newest removes and returns a node's newest offer, marked as taken. If there is none, it returns a channel that is
// closed when an offer is added.
func (o *offers) newest(directory kafka.UUID) (*heldOffer, <-chan struct{}) {
	o.mu.Lock()
	defer o.mu.Unlock()
	all := o.held[directory]
	if len(all) == 0 {
		return nil, o.added
	}
	offer := all[len(all)-1]
	offer.taken = true
	o.remove(directory, offer)
	return offer, nil
}

// Offer maintains spare reverse connections to the node at address, which that node can use to send raft messages to
// this one. It returns when ctx ends or the Node is closed.
func (n *Node) Offer(ctx context.Context, address string) {
	var slots sync.WaitGroup
	for range spareOffers {
		slots.Go(func() {
			for ctx.Err() == nil && n.ctx.Err() == nil {
				if n.offer(ctx, address) {
					continue
				}
				select {
				case <-time.After(offerRetry):
				case <-ctx.Done():
				case <-n.ctx.Done():
				}
			}
		})
	}
	slots.Wait()
}

// offer opens one reverse connection to the voter at address and, if the voter starts to use it within offerLife, hands
// it to raft. It reports whether to open the next one without a backoff.
func (n *Node) offer(ctx context.Context, address string) (again bool) {
	conn, _, err := n.dial(ctx, address, preamble{purpose: purposeOffer, from: n.options.Self()})
	if err != nil || !n.keep(conn) {
		return false
	}
	stop := context.AfterFunc(ctx, func() { n.drop(conn) })
	first := make([]byte, 1)
	_ = conn.SetReadDeadline(time.Now().Add(offerLife))
	if _, err = conn.Read(first); err == nil {
		err = conn.SetReadDeadline(time.Time{})
	}
	if !stop() || err != nil || first[0] != taken || !n.raft.deliver(conn, nil) {
		n.drop(conn)
		return errors.Is(err, os.ErrDeadlineExceeded)
	}
	return true
}
