package metastore

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/peer"
	"github.com/firnlog/firn/metastore/quorum"
)

const (
	// locateInterval and maxLocateInterval bound the backoff between searches for voters that have changed their address.
	// Searches back off because each costs a handshake per address, and a voter may be down for days.
	locateInterval    = time.Second
	maxLocateInterval = 8 * time.Second
	// dnsLag is how long a stale DNS record may still direct a name to the wrong node. It is the TTL of Kubernetes' DNS.
	dnsLag = 30 * time.Second
)

// locator finds voters that are no longer at the addresses stored in the metadata, by checking which nodes respond at
// the stored and the configured addresses. It is needed because the metadata cannot be updated until the voters have
// connected and elected a leader. Each voter then stores its own new address.
type locator struct {
	store     *Store
	suspected atomic.Bool // true if an attempt to reach a voter has failed since the last search

	mu    sync.Mutex // guards the field below
	moved map[image.Voter]location
}

// location is the new address of a voter, and the time when it was first found there. It is valid until the voter's
// entry in the metadata changes.
type location struct {
	address string
	since   time.Time
}

// suspect records that a voter was unreachable, which triggers a search.
func (l *locator) suspect() { l.suspected.Store(true) }

// location returns the address at which a voter was found, if it differs from the address in the metadata.
func (l *locator) location(voter image.Voter) (location, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at, moved := l.moved[voter]
	return at, moved
}

// run searches for the voters at startup, and whenever they change or one is unreachable. It repeats the search until
// the metadata has their current addresses.
func (l *locator) run() {
	s := l.store
	if s.options.Cluster == nil {
		return
	}
	var searched []image.Voter
	var last time.Time
	backoff, settled := retry.Backoff{Min: locateInterval, Max: maxLocateInterval}, true
	for {
		voters := s.Latest().Voters
		if !slices.Equal(voters, searched) || s.leader() == kafka.NoBroker {
			backoff.Reset()
		}
		if time.Since(last) >= backoff.Peek() && (l.suspected.Swap(false) || !settled || !slices.Equal(voters, searched)) {
			backoff.Next()
			if settled = l.locate(s.running, voters); !settled {
				l.storeOwn(voters)
			}
			searched, last = voters, time.Now()
		} else if settled && time.Since(last) > 2*maxLocateInterval {
			backoff.Reset()
		}
		select {
		case <-time.After(locateInterval):
		case <-s.stopping:
			return
		}
	}
}

// locate searches for the voters once, and updates l.moved. It returns false if another search is needed: some voter is
// known to have moved, or this node is a voter and was not found at any of the addresses.
func (l *locator) locate(ctx context.Context, voters []image.Voter) (settled bool) {
	s := l.store
	addresses := candidates(voters, s.options.Cluster.Voters)
	responders, self := l.identify(ctx, addresses), s.self()
	moved := map[image.Voter]location{}
	settled = true
	for _, voter := range voters {
		isAt := func(address string) bool {
			by, responds := responders[address]
			if voter.ID == self.Node { // ignore loopback: other machines cannot reach this node there
				return by == self && (!isLoopback(address) || isLoopback(voter.Address))
			}
			return responds && by.Node == voter.ID && by.Cluster == self.Cluster
		}
		if len(addresses) == 0 || isAt(voter.Address) {
			continue
		}
		at, known := l.location(voter)
		_, taken := responders[at.address]
		switch found := slices.IndexFunc(addresses, isAt); {
		case known && isAt(at.address), known && found < 0 && !taken:
			moved[voter] = at
		case found >= 0:
			moved[voter] = location{address: addresses[found], since: time.Now()}
			s.options.Logger.Info("found a voter at another address", "voter", voter.ID, "address", addresses[found],
				"previous", voter.Address)
		case voter.ID == self.Node:
			settled = false
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.moved = moved
	return settled && len(moved) == 0
}

// candidates returns the configured and stored voter addresses to search. It returns nil if the metadata lists no
// voters, or already lists every configured voter with the same id and address.
func candidates(stored []image.Voter, settings []quorum.Voter) []string {
	var addresses []string
	for _, voter := range settings {
		if !slices.Contains(stored, image.Voter(voter)) {
			addresses = append(addresses, voter.Address)
		}
	}
	if len(addresses) == 0 || len(stored) == 0 {
		return nil
	}
	for _, voter := range stored {
		if !slices.Contains(addresses, voter.Address) {
			addresses = append(addresses, voter.Address)
		}
	}
	return addresses
}

// identify returns the identity of the node that responds at each address, over new connections.
func (l *locator) identify(ctx context.Context, addresses []string) map[string]peer.Identity {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	identities, errs := make([]peer.Identity, len(addresses)), make([]error, len(addresses))
	var asking sync.WaitGroup
	for i, address := range addresses {
		asking.Go(func() { identities[i], errs[i] = l.store.peers.Identify(ctx, address) })
	}
	asking.Wait()
	responders := map[string]peer.Identity{}
	for i, address := range addresses {
		if errs[i] == nil {
			responders[address] = identities[i]
		}
	}
	return responders
}

// storeOwn proposes this voter's new address for the metadata, if it has moved and mayStore allows it. Nodes whose
// settings lack the address learn it from there.
func (l *locator) storeOwn(voters []image.Voter) {
	s := l.store
	own := slices.IndexFunc(voters, func(voter image.Voter) bool { return voter.ID == s.options.NodeID })
	if own < 0 {
		return
	}
	at, moved := l.location(voters[own])
	next := quorum.Voter{ID: s.options.NodeID, Address: at.address}
	if !moved || !mayStore(next, time.Since(at.since), voters, s.options.Cluster.Voters) {
		return
	}
	ctx, cancel := context.WithTimeout(s.running, askTimeout)
	defer cancel()
	// Check that this node is still a voter. AlterVoters would add it back if it was removed while it was down.
	if !s.leaderWants(ctx) {
		return
	}
	if _, err := s.Propose(ctx, command.AlterVoters{Add: []command.Voter{command.Voter(next)}}); err != nil {
		s.options.Logger.Debug("failed to store this voter's new address; retrying", "err", err)
		return
	}
	s.options.Logger.Info("stored this voter's new address", "address", at.address, "previous", voters[own].Address)
}

// mayStore reports whether it is safe to store next.Address as the voter's address in the metadata. The address must be
// configured either for this voter or without an id. In the latter case it must not be the only configured address of
// several voters and, if it is a voter's stored address, stale DNS records must have had time to expire. known is how
// long ago the voter was first found there.
func mayStore(next quorum.Voter, known time.Duration, stored []image.Voter, settings []quorum.Voter) bool {
	switch {
	case slices.Contains(settings, next):
		return true
	case !slices.Contains(settings, quorum.Voter{ID: kafka.NoBroker, Address: next.Address}):
		return false
	case len(settings) == 1 && len(stored) > 1: // the address may be a service that routes to any voter
		return false
	}
	return known >= dnsLag || !slices.ContainsFunc(stored, func(v image.Voter) bool { return v.Address == next.Address })
}

// leaderWants reports whether the quorum leader's metadata lists this node as a voter. It returns false if the leader
// cannot be reached.
func (s *Store) leaderWants(ctx context.Context) bool {
	if s.leads.Load() {
		return s.isWanted()
	}
	leader := s.leaderToCall()
	if leader.Address == "" {
		return false
	}
	by, said, err := s.greet(ctx, leader.Address)
	return err == nil && by.Node == said.leader && slices.Contains(voterIDs(said.wanted), s.options.NodeID)
}

func isLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}
