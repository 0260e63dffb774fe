package acl

import (
	"github.com/firnlog/firn/internal/security/access"
)

// Cluster returns the cluster resource.
func Cluster() access.Resource {
	return access.Resource{Type: access.Cluster, Name: access.ClusterName}
}

// Topic returns the ACL resource for a topic.
func Topic(name string) access.Resource { return access.Resource{Type: access.Topic, Name: name} }

// Group returns the ACL resource for a group.
func Group(name string) access.Resource { return access.Resource{Type: access.Group, Name: name} }

// TransactionalID returns the ACL resource for a transactional id.
func TransactionalID(id string) access.Resource {
	return access.Resource{Type: access.TransactionalID, Name: id}
}
