package settings

import (
	"errors"
	"slices"
)

// StandardAuthorizer is the value of authorizer.class.name that turns ACLs on.
const StandardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

func authorizerClass(value string) error {
	if value != "" && value != StandardAuthorizer {
		return errors.New("firn does not load Java classes: to enable ACLs, use " + StandardAuthorizer)
	}
	return nil
}

// authorizerIndex holds the settings of Kafka's authorizer, which Kafka defines separately from its broker settings.
// DescribeConfigs shows them only if they are set. The index is immutable.
var authorizerIndex = newIndex(authorizerSettings())

// Authorizer lists the settings of the authorizer, sorted by name.
func Authorizer() []Setting { return slices.Clone(authorizerIndex.rows) }

func authorizerSettings() (settings []Setting) {
	for _, row := range []row{
		{"allow.everyone.if.no.acl.found", Boolean, "false", ReadOnly, nil, Acts,
			"Whether everyone may access a resource that no ACL covers."},
		{"super.users", String, "", ReadOnly, nil, Acts,
			"Principals that may perform all operations, separated by semicolons: User:admin;User:broker."},
	} {
		s := row.setting()
		s.Synonyms, s.ReadOnly, s.Internal = []string{row.name}, true, true
		settings = append(settings, s)
	}
	return settings
}
