package owner

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
)

// ErrOtherStore means that this node's object store differs from the cluster's, or that the cluster keeps its remote
// segments in a node's local directory.
var ErrOtherStore = errors.New("this node does not use the cluster's object store")

// errNoProof means that the controller cannot identify the cluster's object store, because it has not verified its
// own.
var errNoProof = errors.New("the controller has not verified its own object store yet")

// ProofQuorum sends requests to the controller. metastore.Store implements it.
type ProofQuorum interface {
	Ask(ctx context.Context, kind byte, question []byte) ([]byte, error)
}

// ProofStore persists which object store was verified.
type ProofStore interface {
	Get(key []byte) ([]byte, error)
	Set(key, value []byte) error
}

// Proof verifies that a node uses the same object store as the rest of its cluster, and remembers the result. All
// fields are required.
//
// The controller writes one small object, the marker. A node that joins the cluster, or whose object store changes,
// must find it in its own store. Package node runs the check before it registers the broker. Once the store is
// verified, a restart needs neither the controller nor the bucket for the check. A single node needs no check: its
// store becomes the cluster's.
type Proof struct {
	Logger *slog.Logger
	NodeID kafka.BrokerID
	// URL is the value of firn.object.store. If it is empty, a local directory serves as the object store.
	URL       string
	ClusterID kafka.UUID
	Bucket    objectstore.Bucket
	Image     func() *image.Image // returns the current metadata
	Quorum    ProofQuorum
	Store     ProofStore
	SyncStore func() error // makes earlier writes to Store durable
}

// provedKey is the Store key for the digest of the last verified URL. Only a digest is stored, because the URL may
// contain a password.
var provedKey = []byte("marker")

func digestOf(url string) []byte {
	digest := sha256.Sum256([]byte(url))
	return digest[:]
}

const (
	// retryPause is the pause before the controller or the bucket is asked again.
	retryPause = 500 * time.Millisecond
	// controllerTimeout is how long a controller waits for the marker before it concludes that its object store is
	// wrong. No other node writes a marker while it leads, and an in-flight write has completed by then.
	controllerTimeout = 30 * time.Second
)

// Verify blocks until the node is known to use the cluster's object store, or the controller has none. It asks the
// controller, with retries, unless p.URL was verified earlier or this is a single-node cluster. ErrOtherStore means
// that the node must not join.
func (p *Proof) Verify(ctx context.Context) error {
	begun, reason := time.Now(), error(nil)
	for {
		err := p.giveOnce(ctx)
		switch {
		case err == nil, errors.Is(err, ErrOtherStore):
			return err
		case errors.Is(err, errNoProof) && p.Image().Controller == p.NodeID && time.Since(begun) >= controllerTimeout:
			return fmt.Errorf("%w: %s, which the other nodes see, is missing; %s", ErrOtherStore, keyOf(p.ClusterID), advice)
		case ctx.Err() != nil: // err only repeats the cancellation
		case reason == nil || err.Error() != reason.Error():
			p.Logger.Info("waiting to join until this node has verified that it uses the cluster's object store", "reason", err)
			reason = err
		}
		if retry.Sleep(ctx, retryPause) != nil {
			return fmt.Errorf("verify that the node uses the cluster's object store: %w", errors.Join(ctx.Err(), reason))
		}
	}
}

// Settle makes one attempt to verify p.URL, and reports whether it is verified. Unlike Verify, it does not accept a
// controller without an object store.
func (p *Proof) Settle(ctx context.Context) (bool, error) {
	if err := p.giveOnce(ctx); err != nil {
		return false, err
	}
	proved, err := p.proved()
	return bytes.Equal(proved, digestOf(p.URL)), err
}

func (p *Proof) giveOnce(ctx context.Context) error {
	proved, err := p.proved()
	if err != nil || bytes.Equal(proved, digestOf(p.URL)) {
		return err
	}
	if img := p.Image(); alone(img) && p.first(img) {
		return p.note()
	}
	response, err := p.Quorum.Ask(ctx, rpc.BucketMarker, nil)
	switch {
	case errors.Is(err, kafka.PolicyViolation):
		return fmt.Errorf("%w: %w", ErrOtherStore, err)
	case err != nil:
		return fmt.Errorf("request the object store marker from the controller: %w", err)
	}
	if settled, err := p.compare(ctx, string(response)); err != nil || !settled {
		return err
	}
	return p.note()
}

// proved returns the digest of the last verified URL, or nil.
func (p *Proof) proved() ([]byte, error) {
	proved, err := p.Store.Get(provedKey)
	if err != nil {
		return nil, fmt.Errorf("read which object store was verified: %w", err)
	}
	return proved, nil
}

// note durably records that p.URL is verified. If a crash lost that record, the node could not restart while the bucket
// is unreachable.
func (p *Proof) note() error {
	if err := p.Store.Set(provedKey, digestOf(p.URL)); err != nil {
		return fmt.Errorf("record which object store was verified: %w", err)
	}
	return p.SyncStore()
}

// alone reports whether this is a single-node cluster whose metadata has never been replicated to another node.
func alone(img *image.Image) bool { return len(img.Voters) == 0 }

// Shared reports whether every serving node can read this node's remote segments. That is true if an object store is
// configured, or if this node is the only broker. The latter lets a node keep using its local directory after rejecting
// nodes that tried to join.
func (p *Proof) Shared(img *image.Image) bool {
	return p.URL != "" || alone(img) || len(img.Brokers) == 1 && img.Brokers[0].ID == p.NodeID
}

// first reports whether no other broker is registered, in which case there is no object store to match.
func (p *Proof) first(img *image.Image) bool {
	return !slices.ContainsFunc(img.Brokers, func(broker *image.Broker) bool { return broker.ID != p.NodeID })
}

const advice = "set firn.object.store to the URL that the other nodes use"

// compare checks the controller's marker id against this node's bucket. If only this node has an object store, a
// rolling change is in progress: the result is not settled, and Settle checks again.
func (p *Proof) compare(ctx context.Context, wanted string) (settled bool, err error) {
	switch {
	case wanted == "":
		return p.URL == "", nil
	case p.URL == "":
		return false, fmt.Errorf("%w: it has none; %s", ErrOtherStore, advice)
	}
	found, err := find(ctx, p.Bucket, p.ClusterID)
	switch {
	case errors.Is(err, errNoMarker):
		return false, fmt.Errorf("%w: %s, which the controller sees, is missing; %s", ErrOtherStore, keyOf(p.ClusterID),
			advice)
	case err != nil:
		return false, err
	case found != wanted:
		return false, fmt.Errorf("%w: %s has id %s in this store and %s in the controller's, so one store is a copy of the "+
			"other; %s",
			ErrOtherStore, keyOf(p.ClusterID), found, wanted, advice)
	}
	return true, nil
}

// HandleRequest returns the marker's id to a node that asks the controller for it. Without an object store, it returns
// an empty response or the error of rejectLocal. It creates a missing marker only if no other broker is registered, or
// if this node was last verified with its current URL or without an object store. Otherwise the controller may have
// just joined with a wrong URL.
func (p *Proof) HandleRequest(ctx context.Context, _ kafka.BrokerID, _ []byte) ([]byte, error) {
	img := p.Image()
	if p.URL == "" {
		return nil, p.rejectLocal(img)
	}
	proved, err := p.proved()
	if err != nil {
		return nil, err
	}
	may := p.first(img) || bytes.Equal(proved, digestOf(p.URL)) || bytes.Equal(proved, digestOf(""))
	if !may {
		id, err := find(ctx, p.Bucket, p.ClusterID)
		if errors.Is(err, errNoMarker) {
			err = errNoProof
		}
		return []byte(id), err
	}
	id, err := ensureMarker(ctx, p.Bucket, p.ClusterID)
	return []byte(id), err
}

// rejectLocal keeps nodes from joining a cluster whose remote segments are in one node's local directory.
func (p *Proof) rejectLocal(img *image.Image) error {
	for topic := range img.Topics() {
		tiered := slices.ContainsFunc(topic.Partitions, func(p *image.Partition) bool { return p.Tier != nil })
		if !tiered || topic.Attached() {
			continue
		}
		return fmt.Errorf("node %d has no firn.object.store: set it if it was forgotten; otherwise the node keeps the "+
			"remote segments of tiered topics (such as %s) in a local directory: copy them "+
			"with `firn tier copy --to URL` to an object store that all nodes can reach, and set firn.object.store to that "+
			"URL on every node: %w", p.NodeID, topic.Name, kafka.PolicyViolation)
	}
	return nil
}
