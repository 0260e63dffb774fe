package access

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// CheckMatches returns an error for an ACL that Kafka's protocol accepts, but that no request could match. The commands
// and the console add no such ACL, because a DENY would appear to protect something. They can still remove one.
func (a ACL) CheckMatches() error {
	user, isUser := strings.CutPrefix(a.Principal, "User:")
	if !isUser || user == "" {
		return fmt.Errorf("%q is not a user principal: use NAME or User:NAME", a.Principal)
	}
	if user != Wildcard {
		if err := CheckUserName(user); err != nil {
			return err
		}
	}
	address, _, _ := strings.Cut(a.Host, "/") // the broker validates the prefix length
	if _, err := netip.ParseAddr(address); err != nil && a.Host != Wildcard {
		return fmt.Errorf("the host %q is not an IP address or a range such as 10.0.0.0/8: host names never match", a.Host)
	}
	known := OperationsOn(a.Resource.Type)
	switch name := a.Resource.Name; {
	case known != nil && a.Operation != All && !slices.Contains(known, a.Operation):
		return fmt.Errorf("%s is not an operation on a %s", a.Operation, a.Resource.Type)
	case name == Wildcard && a.Pattern == Literal:
	case strings.HasSuffix(name, Wildcard):
		return fmt.Errorf("%q: * is a wildcard only on its own; to match a prefix, give the start of the names with the "+
			"pattern PREFIXED (--prefix)", name)
	// Other characters that no topic has are allowed, because the name may be a subject of the schema registry.
	case a.Resource.Type == Topic && (strings.ContainsAny(name, ",*") || strings.TrimSpace(name) != name):
		return fmt.Errorf("%q is not a topic name: give each topic separately", name)
	}
	return nil
}

// CheckUserName returns an error for a user name that is almost certainly a mistake, although Kafka's protocol accepts
// it.
func CheckUserName(name string) error {
	switch {
	case name == "" || strings.HasPrefix(strings.ToLower(name), "user:"):
		return fmt.Errorf("%q is not a user name: specify the name without the User: prefix", name)
	case strings.TrimSpace(name) != name:
		return fmt.Errorf("the user name %q starts or ends with white space", name)
	case strings.HasSuffix(name, Wildcard):
		return fmt.Errorf("%q is not a user name: * matches all users only on its own, in an ACL", name)
	}
	return nil
}
