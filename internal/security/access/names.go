package access

import (
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
)

// ResourceType is the type of resource that an ACL applies to.
type ResourceType int8

// The types of resources. AnyResource is for filters.
const (
	AnyResource ResourceType = iota + 1
	Topic
	Group
	Cluster
	TransactionalID
	DelegationToken
	User
)

func (t ResourceType) String() string {
	return nameOf(t, "ANY", "TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID", "DELEGATION_TOKEN", "USER")
}

// PatternType determines how an ACL's resource name is matched against the name of a resource.
type PatternType int8

// The types of patterns. AnyPattern and Match are for filters.
const (
	AnyPattern PatternType = iota + 1
	Match
	Literal
	Prefixed
)

func (t PatternType) String() string { return nameOf(t, "ANY", "MATCH", "LITERAL", "PREFIXED") }

// Operation is an action on a resource that an ACL allows or denies.
type Operation int8

// The operations. AnyOperation is for filters.
const (
	AnyOperation Operation = iota + 1
	All
	Read
	Write
	Create
	Delete
	Alter
	Describe
	ClusterAction
	DescribeConfigs
	AlterConfigs
	IdempotentWrite
	CreateTokens
	DescribeTokens
	TwoPhaseCommit
)

func (o Operation) String() string {
	return nameOf(o, "ANY", "ALL", "READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE", "CLUSTER_ACTION",
		"DESCRIBE_CONFIGS", "ALTER_CONFIGS", "IDEMPOTENT_WRITE", "CREATE_TOKENS", "DESCRIBE_TOKENS", "TWO_PHASE_COMMIT")
}

// Permission specifies whether an ACL allows or denies its operation.
type Permission int8

// The permissions. AnyPermission is for filters.
const (
	AnyPermission Permission = iota + 1
	Deny
	Allow
)

func (p Permission) String() string { return nameOf(p, "ANY", "DENY", "ALLOW") }

// Resource names, hosts and principals with a special meaning in ACLs.
const (
	ClusterName = "kafka-cluster" // the only resource of type Cluster
	Wildcard    = "*"             // every host or, in a literal pattern, every name
	Everybody   = "User:*"
	Anonymous   = "User:ANONYMOUS"
)

// MaxNameBytes limits the length of the names in ACLs, credentials and quotas, because every node keeps them in memory.
// It is ample for a certificate subject, which takes a few hundred bytes.
const MaxNameBytes = 4096

// nameOf returns the name of an enum value that is numbered from one.
func nameOf[T ~int8](number T, names ...string) string {
	if number < 1 || int(number) > len(names) {
		return "UNKNOWN"
	}
	return names[number-1]
}

func invalid(format string, args ...any) error {
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), kafka.InvalidRequest)
}
