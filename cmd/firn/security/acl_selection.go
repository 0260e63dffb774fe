package security

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/security/access"
)

// selection holds the flags that select resources and operations.
type selection struct {
	topics, groups, transactionalIDs []string
	cluster                          bool
	operations                       []string
	producer, consumer               bool

	prefix, deny bool
	hosts        []string
}

// right is an operation on a resource.
type right struct {
	operation access.Operation
	resource  access.Resource
}

func addResourceFlags(cmd *cobra.Command) *selection {
	s, flags := &selection{}, cmd.Flags()
	flags.StringArrayVar(&s.topics, "topic", nil, "topic `NAME`, or '*' for all (repeatable)")
	flags.StringArrayVar(&s.groups, "group", nil, "group `NAME`, or '*' for all (repeatable)")
	flags.StringArrayVar(&s.transactionalIDs, "transactional-id", nil,
		"transactional `ID`, or '*' for all (repeatable)")
	flags.BoolVar(&s.cluster, "cluster", false, "the cluster resource")
	return s
}

func addRightFlags(cmd *cobra.Command) *selection {
	s, flags := addResourceFlags(cmd), cmd.Flags()
	var known []access.Operation
	for operation := access.All; operation <= access.IdempotentWrite; operation++ {
		known = append(known, operation)
	}
	flags.StringSliceVar(&s.operations, "operation", nil, "`OPERATIONS`: "+strings.Join(words(known), ", "))
	cli.CompleteFlag(cmd, "operation", words(known)...)
	flags.BoolVar(&s.producer, "producer", false,
		"write, describe and create on --topic; write and describe on --transactional-id")
	flags.BoolVar(&s.consumer, "consumer", false, "read and describe on --topic; read on --group")
	return s
}

func addRuleFlags(cmd *cobra.Command) *selection {
	s, flags := addRightFlags(cmd), cmd.Flags()
	flags.BoolVar(&s.prefix, "prefix", false, "treat resource names as prefixes")
	flags.BoolVar(&s.deny, "deny", false, "deny instead of allow; deny rules take precedence")
	flags.StringSliceVar(&s.hosts, "host", []string{access.Wildcard}, "client IP `ADDRESSES` or ranges")
	return s
}

// words returns the operations' names as --operation spells them.
func words(operations []access.Operation) (texts []string) {
	for _, operation := range operations {
		texts = append(texts, strings.ReplaceAll(strings.ToLower(operation.String()), "_", "-"))
	}
	return texts
}

func (s *selection) resources() (resources []access.Resource) {
	add := func(kind access.ResourceType, names ...string) {
		for _, name := range names {
			resources = append(resources, access.Resource{Type: kind, Name: name})
		}
	}
	add(access.Topic, s.topics...)
	add(access.Group, s.groups...)
	add(access.TransactionalID, s.transactionalIDs...)
	if s.cluster {
		add(access.Cluster, access.ClusterName)
	}
	return resources
}

// rights returns each pair of operation and resource that the flags select.
func (s *selection) rights() (rights []right, err error) {
	switch {
	case len(s.resources()) == 0:
		return nil, errors.New("missing resource: use --topic, --group, --transactional-id or --cluster")
	case s.producer && len(s.topics) == 0:
		return nil, errors.New("--producer requires --topic")
	case s.consumer && (len(s.topics) == 0 || len(s.groups) == 0):
		return nil, errors.New("--consumer requires --topic and --group; for a consumer without a group, use " +
			"--operation read")
	}
	for _, resource := range s.resources() {
		operations := s.shorthands(resource.Type)
		for _, word := range s.operations {
			operation, err := parseOperation(word, resource.Type)
			if err != nil {
				return nil, err
			}
			operations = append(operations, operation)
		}
		if len(operations) == 0 {
			return nil, fmt.Errorf("missing operation for %s: use --operation, --producer or --consumer", resource)
		}
		slices.Sort(operations)
		for _, operation := range slices.Compact(operations) {
			rights = append(rights, right{operation, resource})
		}
	}
	return rights, nil
}

// shorthands returns the operations that --producer and --consumer imply for a resource type, as in kafka-acls.
func (s *selection) shorthands(kind access.ResourceType) (operations []access.Operation) {
	if s.producer {
		operations = map[access.ResourceType][]access.Operation{
			access.Topic:           {access.Write, access.Describe, access.Create},
			access.TransactionalID: {access.Write, access.Describe},
		}[kind]
	}
	if s.consumer {
		operations = append(operations, map[access.ResourceType][]access.Operation{
			access.Topic: {access.Read, access.Describe}, access.Group: {access.Read},
		}[kind]...)
	}
	return operations
}

// parseOperation parses the name of an operation on the given resource type. It accepts spellings such as
// describe-configs, DescribeConfigs and DESCRIBE_CONFIGS.
func parseOperation(word string, kind access.ResourceType) (access.Operation, error) {
	known := append(access.OperationsOn(kind), access.All)
	if operation, err := access.ParseName(word, known); err == nil {
		return operation, nil
	}
	return 0, fmt.Errorf("%q is not an operation on a %s: use one of %s", word, kind, strings.Join(words(known), ", "))
}

// rules returns the ACLs that the flags describe for the given users.
func (s *selection) rules(users []string) (rules []access.ACL, err error) {
	rights, err := s.rights()
	if err != nil {
		return nil, err
	}
	for _, right := range rights {
		rule := access.ACL{
			Resource: right.resource, Operation: right.operation, Pattern: access.Literal, Permission: access.Allow,
		}
		if s.prefix && right.resource.Type != access.Cluster {
			rule.Pattern = access.Prefixed
		}
		if s.deny {
			rule.Permission = access.Deny
		}
		for _, user := range users {
			for _, host := range s.hosts {
				rule.Principal, rule.Host = access.PrincipalOf(user), host
				rules = append(rules, rule)
				if err == nil {
					err = rule.Validate()
				}
			}
		}
	}
	if len(rules) == 0 {
		return nil, errors.New("--host is empty: specify addresses, or omit it")
	}
	return rules, err
}
