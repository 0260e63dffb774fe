package api

import (
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// caller identifies the sender of a request for authorization. It stays valid after the request's frame is released. If
// connAuthorization is nil, as it is without an authorizer and for some internal requests, everything is allowed.
type caller struct {
	*connAuthorization
	key int16 // the API key, for the audit log
}

// connAuthorization is a connection's authorization state. It is created for the first request that needs it, after
// which the connection's principal does not change.
type connAuthorization struct {
	authorizer *acl.Authorizer
	metadata   Metadata
	who        audit.Who

	mu              sync.Mutex // guards the fields below
	version         image.ACLVersion
	granted         map[grant]struct{} // permissions already granted; valid while the ACLs are at version
	transactionalID string             // cached from the last Produce request, to avoid copying it each time
}

type grant struct {
	op       access.Operation
	resource access.Resource
}

// maxGrants and maxGrantName limit the entries and the resource name length in a connection's cache of granted
// permissions, to about 100 KiB. Permissions that do not fit are checked on every request.
const maxGrants, maxGrantName = 256, 249

func whoOf(conn *wire.Conn) audit.Who {
	return audit.Who{Principal: conn.Principal(), Address: audit.AddressOf(conn.Remote)}
}

func (h *Handlers) caller(req *wire.Request) caller {
	s, known := req.Conn.Rights.Load().(*connAuthorization)
	if !known && h.options.Authorizer != nil {
		s = h.setAuthorizer(h.options.Authorizer, req.Conn)
	}
	return caller{s, req.Key}
}

// setAuthorizer sets the authorizer for a connection's requests.
func (h *Handlers) setAuthorizer(authorizer *acl.Authorizer, conn *wire.Conn) *connAuthorization {
	s := &connAuthorization{authorizer: authorizer, metadata: h.options.Metadata, who: whoOf(conn)}
	conn.Rights.Store(s)
	return s
}

func (c caller) unchecked() bool { return c.connAuthorization == nil }

// may checks a permission without auditing a denial. Use it where a denial does not fail the request, such as to filter
// a list or to try the first of two alternative permissions.
func (c caller) may(op access.Operation, resource access.Resource) bool {
	return c.unchecked() || c.authorizer.Decide(c.who, op, resource).Allowed
}

// SeesTopic implements machine.Sight.
func (c caller) SeesTopic(name string) bool { return c.may(access.Describe, acl.Topic(name)) }

// need checks a permission. If the caller lacks it, need audits the denial and returns Kafka's authorization error. The
// error omits the resource's name, because the caller may know only its id.
func (c caller) need(op access.Operation, resource access.Resource) error {
	if c.unchecked() || c.authorizer.Authorize(c.who, op, resource, kmsg.NameForKey(c.key)) {
		return nil
	}
	return fmt.Errorf("this user lacks the %s permission on the %s: %w", op, resource.Type, deniedCode(resource.Type))
}

// needTopicOr is like need for a topic, but also accepts the onCluster permission on the cluster.
func (c caller) needTopicOr(onCluster, op access.Operation, topic string) error {
	if c.may(onCluster, acl.Cluster()) {
		return nil
	}
	return c.need(op, acl.Topic(topic))
}

// needOften is like need, but caches a grant until any ACL changes. It is for frequent requests, such as Produce and
// Fetch.
func (c caller) needOften(op access.Operation, resource access.Resource) error {
	if c.unchecked() {
		return nil
	}
	version := c.metadata.Image().ACLVersion() // read first, so that a cached decision is never older than its version
	c.mu.Lock()
	if c.version != version {
		c.version = version
		clear(c.granted)
	}
	_, granted := c.granted[grant{op, resource}]
	c.mu.Unlock()
	if granted {
		return nil
	}
	err := c.need(op, resource)
	if err == nil {
		c.remember(version, grant{op, resource})
	}
	return err
}

func (s *connAuthorization) remember(version image.ACLVersion, granted grant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.granted == nil {
		s.granted = map[grant]struct{}{}
	}
	if s.version == version && len(s.granted) < maxGrants && len(granted.resource.Name) <= maxGrantName {
		s.granted[granted] = struct{}{}
	}
}

// needTransaction checks Write on a transactional id. A null id is always denied.
func (c caller) needTransaction(id []byte) error {
	switch {
	case id == nil:
		return kafka.TransactionalIDAuthorizationFailed
	case c.unchecked():
		return nil
	}
	c.mu.Lock()
	if c.transactionalID != string(id) {
		c.transactionalID = string(id)
	}
	resource := acl.TransactionalID(c.transactionalID)
	c.mu.Unlock()
	return c.needOften(access.Write, resource)
}

// needAbsent returns the error to report for a partition that was not found: absent if the caller may perform op on the
// topic, and otherwise an authorization error, which hides whether the topic exists. An unknown topic id always yields
// absent, because ACLs match only names.
func (c caller) needAbsent(op access.Operation, name string, id kafka.TopicID, absent error) error {
	if c.unchecked() {
		return absent
	}
	if !id.IsZero() {
		topic, found := c.metadata.Image().TopicInfoByID(id)
		if !found {
			return absent
		}
		name = topic.Name
	}
	if err := c.need(op, acl.Topic(name)); err != nil {
		return err
	}
	return absent
}

// operations returns the authorized-operations bit field for a resource (KIP-430). It starts from the bits in all, and
// clears each operation that the caller may not perform.
func (c caller) operations(all int32, resource access.Resource) int32 {
	for op := access.Read; op <= access.IdempotentWrite; op++ {
		if bit := int32(1) << op; all&bit != 0 && !c.may(op, resource) {
			all &^= bit
		}
	}
	return all
}

func (c caller) clusterOperations() int32 {
	if !c.may(access.Describe, acl.Cluster()) {
		return 0
	}
	return c.operations(allClusterOperations, acl.Cluster())
}

func deniedCode(kind access.ResourceType) kafka.Errno {
	switch kind {
	case access.Topic:
		return kafka.TopicAuthorizationFailed
	case access.Group:
		return kafka.GroupAuthorizationFailed
	case access.TransactionalID:
		return kafka.TransactionalIDAuthorizationFailed
	}
	return kafka.ClusterAuthorizationFailed
}

// isAbsent reports whether a partition lookup has failed for a reason other than authorization.
func isAbsent(err error) bool { return err != nil && !errors.Is(err, kafka.TopicAuthorizationFailed) }
