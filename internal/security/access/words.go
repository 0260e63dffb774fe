package access

import (
	"fmt"
	"strings"
)

// ParseName finds a known value by name. It treats describe-configs, DescribeConfigs and DESCRIBE_CONFIGS as equal.
func ParseName[T fmt.Stringer](word string, known []T) (value T, err error) {
	bare := func(text string) string { return strings.ReplaceAll(strings.ReplaceAll(text, "-", ""), "_", "") }
	wanted, names := bare(word), make([]string, len(known))
	for i, one := range known {
		if names[i] = one.String(); strings.EqualFold(wanted, bare(names[i])) {
			return one, nil
		}
	}
	return value, invalid("unknown value %q: use one of %s", word, strings.Join(names, ", "))
}

// PrincipalOf adds "User:" to a name that has no principal type.
func PrincipalOf(name string) string {
	// A colon after an equals sign is part of a certificate subject, as in CN=a:b, and does not end a principal type.
	if kind, _, found := strings.Cut(name, ":"); found && !strings.Contains(kind, "=") {
		return name
	}
	return "User:" + name
}

// OperationsOn returns the operations that apply to a resource type.
func OperationsOn(kind ResourceType) []Operation {
	return map[ResourceType][]Operation{
		Topic: {
			Read, Write, Create, Delete, Alter, Describe, DescribeConfigs,
			AlterConfigs,
		},
		Group: {Read, Delete, Describe, DescribeConfigs, AlterConfigs},
		Cluster: {
			Create, Delete, Alter, Describe, ClusterAction, DescribeConfigs,
			AlterConfigs, IdempotentWrite,
		},
		TransactionalID: {Write, Describe},
	}[kind]
}
