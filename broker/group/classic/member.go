package classic

import (
	"bytes"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/machine"
)

type member struct {
	id         string
	instanceID *string // set for a static member (KIP-345)
	client     machine.Client

	sessionTimeout   time.Duration
	rebalanceTimeout time.Duration
	protocols        []protocol // in the member's order of preference
	assignment       []byte

	isNew bool           // true while the member's first JoinGroup is pending
	join  machine.Waiter // the JoinGroup that waits for the end of a rebalance; 0 if there is none
	sync  machine.Waiter // the SyncGroup that waits for the assignment; 0 if there is none
	// True from the start of a generation until the member sends SyncGroup or the next rebalance begins.
	unsynced bool
	session  time.Time // session deadline; zero if it passed while a request was pending
}

// protocol is an assignor that a member supports, with the member's metadata for it.
type protocol struct {
	name     string
	metadata []byte
}

// newProtocols copies a request's protocols, whose bytes alias the request buffer. For a duplicate name, the first
// wins.
func newProtocols(list []kmsg.JoinGroupRequestProtocol) []protocol {
	protocols := make([]protocol, 0, len(list))
	for _, p := range list {
		if !slices.ContainsFunc(protocols, func(known protocol) bool { return known.name == p.Name }) {
			protocols = append(protocols, protocol{name: p.Name, metadata: bytes.Clone(p.Metadata)})
		}
	}
	return protocols
}

// metadata returns the member's metadata for a protocol.
func (m *member) metadata(name *string) []byte {
	for _, p := range m.protocols {
		if name != nil && p.name == *name {
			return p.metadata
		}
	}
	return nil
}

// hasProtocols reports whether the member's protocols equal the given ones in names, metadata and order.
func (m *member) hasProtocols(protocols []protocol) bool {
	return slices.EqualFunc(m.protocols, protocols, func(a, b protocol) bool {
		return a.name == b.name && bytes.Equal(a.metadata, b.metadata)
	})
}

// set updates the member from a JoinGroup request. That includes the client id and host, because a static member may
// have moved to another machine.
func (m *member) set(j Join) {
	m.client = j.Client
	m.protocols = newProtocols(j.Request.Protocols)
	m.sessionTimeout = milliseconds(j.Request.SessionTimeoutMillis)
	m.rebalanceTimeout = milliseconds(j.Request.RebalanceTimeoutMillis)
	if j.Request.RebalanceTimeoutMillis <= 0 {
		m.rebalanceTimeout = m.sessionTimeout // version 0 has no rebalance timeout, and 0 would be unusable
	}
}

func milliseconds(n int32) time.Duration { return time.Duration(n) * time.Millisecond }
