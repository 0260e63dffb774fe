package api

import (
	"net/netip"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// fetchRights holds the inputs with which a session's partitions were last authorized.
type fetchRights struct {
	version    image.ACLVersion
	address    netip.Addr
	replicates bool
}

// admit returns the follower that sent the request, or nil for a consumer. A follower needs ClusterAction, because its
// fetches can advance high watermarks and read above them. Without that permission, an incremental request fails, and a
// full request is treated as a sessionless consumer fetch in which every partition is denied.
func (c *fetchCall) admit() (*replica.Follower, error) {
	follower := followerOf(&c.request)
	if follower == nil {
		return nil, nil
	}
	if c.caller.needOften(access.ClusterAction, acl.Cluster()) == nil {
		c.replicates = true
		return follower, nil
	}
	if epoch := c.request.SessionEpoch; epoch != sessionEpochInitial && epoch != sessionEpochFinal {
		return nil, kafka.FetchSessionIDNotFound // makes the client send a full request
	}
	c.impostor, c.request.SessionEpoch, c.request.MaxWaitMillis = true, sessionEpochFinal, 0
	return nil, nil
}

// find looks up a partition and checks that the caller may read it.
func (c *fetchCall) find(wanted *fetchPartition) (*replica.Partition, error) {
	if c.impostor {
		return nil, kafka.TopicAuthorizationFailed
	}
	p, err := c.look(wanted)
	switch {
	case c.caller.unchecked(), c.replicates:
		return p, err
	case err != nil:
		return nil, c.caller.needAbsent(access.Read, wanted.topic, wanted.id, err)
	}
	if err := c.caller.needOften(access.Read, acl.Topic(p.TopicPartition().Topic)); err != nil {
		return nil, err
	}
	return p, nil
}

// review authorizes the session's partitions again if its fetchRights have changed, and withholds the partitions that
// the client may no longer read. It checks the whole session, because incremental requests omit unchanged partitions.
// The caller holds the session's lock.
func (c *fetchCall) review() {
	if c.caller.unchecked() {
		return
	}
	current := fetchRights{c.caller.metadata.Image().ACLVersion(), c.caller.who.Address, c.replicates}
	if c.session.rights == current {
		return
	}
	c.session.rights = current
	for _, entry := range c.session.entries {
		if _, err := c.find(&entry.wanted); err != nil {
			c.session.fetched.Withhold(&entry.subscription, err)
		}
	}
}

// reauthorize replaces a partition's result with an error if the caller has lost permission while the fetch waited.
// Such partitions stay in the session, whose next request authorizes them again.
func (c *fetchCall) reauthorize() {
	if c.caller.unchecked() || c.caller.metadata.Image().ACLVersion() == c.aclVersion {
		return
	}
	for i := range c.results {
		p := c.partitions[i].Partition
		if p == nil {
			continue
		}
		op, resource := access.Read, acl.Topic(p.TopicPartition().Topic)
		if c.replicates {
			op, resource = access.ClusterAction, acl.Cluster()
		}
		if c.caller.needOften(op, resource) != nil {
			c.results[i].Release()
			c.results[i] = replica.FetchResult{
				Err: kafka.TopicAuthorizationFailed, HighWatermark: -1, LastStableOffset: -1, LogStartOffset: -1,
			}
		}
	}
}
