package registration

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/peer"
)

const (
	// checkInterval is the time between two checks of the brokers. quickInterval applies instead while any broker is
	// disconnected.
	checkInterval = 250 * time.Millisecond
	quickInterval = 50 * time.Millisecond
)

// Connections reports the state of the connections between the quorum's nodes. metastore.Store implements it.
type Connections interface {
	Contact(node kafka.BrokerID) peer.Contact
	Disconnected() <-chan struct{}
}

// Probing holds the dependencies with which the controller detects failed brokers before their sessions expire.
type Probing struct {
	Connections Connections
	// Refuses reports whether a broker's port refuses connections, meaning that no process serves it. It returns within a
	// fraction of a second.
	Refuses func(ctx context.Context, broker *image.Broker) bool
}

// Probe monitors the reachability of the other brokers while this node is the controller, until ctx ends. It requires
// RegistrarOptions.Probing. It runs no timer while the node is not the controller, or there are no other brokers.
func (r *Registrar) Probe(ctx context.Context) error {
	var contacts controller.Contacts
	for {
		disconnected := r.options.Probing.Connections.Disconnected()
		contacts = r.check(ctx, contacts)
		r.mu.Lock()
		changed := contacts.Doubtful() || r.contacts.Doubtful()
		r.contacts = contacts
		r.mu.Unlock()
		if changed {
			retry.Wake(r.look)
		}
		var next <-chan time.Time
		if len(contacts) > 0 {
			next = time.After(checkInterval)
		}
		if anyDisconnected(contacts) {
			if retry.Sleep(ctx, quickInterval) != nil {
				return nil
			}
			continue
		}
		select {
		case <-next:
		case <-disconnected:
		case <-r.recheck:
		case <-ctx.Done():
			return nil
		}
	}
}

func anyDisconnected(contacts controller.Contacts) bool {
	for _, contact := range contacts {
		if !contact.Connected {
			return true
		}
	}
	return false
}

// check returns the updated connection state of all other unfenced brokers, given the previous result in before. It
// probes the port of each broker that has no open connection. It returns nil if this node is not the controller.
func (r *Registrar) check(ctx context.Context, before controller.Contacts) controller.Contacts {
	img, connections := r.options.Metadata.Image(), r.options.Probing.Connections
	if img.Controller != r.options.NodeID {
		return nil
	}
	brokers := slices.DeleteFunc(slices.Clone(img.Brokers), func(broker *image.Broker) bool {
		return broker.Fenced || broker.ID == r.options.NodeID
	})
	refused := make([]bool, len(brokers))
	var probing sync.WaitGroup
	for i, broker := range brokers {
		if !connections.Contact(broker.ID).Connected {
			probing.Go(func() { refused[i] = r.options.Probing.Refuses(ctx, broker) })
		}
	}
	probing.Wait()
	r.mu.Lock()
	predecessor := r.predecessor
	r.mu.Unlock()
	contacts := make(controller.Contacts, len(brokers))
	for i, broker := range brokers {
		now, contact := r.now(), connections.Contact(broker.ID)
		sighting := controller.Sighting{
			At: now, Heard: contact.Heard.Sub(r.begun).Milliseconds(), Connected: contact.Connected, Refused: refused[i],
		}
		if last, known := before[broker.ID]; known {
			contacts[broker.ID] = last.Next(sighting)
		} else {
			contacts[broker.ID] = controller.FirstContact(sighting, before == nil && broker.ID == predecessor)
		}
	}
	return contacts
}
