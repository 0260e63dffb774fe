package acl

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// Policy holds the authorizer's settings. The zero value allows everything.
type Policy struct {
	// Enabled turns on ACL checks (authorizer.class.name; off by default).
	Enabled bool
	// SuperUsers are the principals that bypass all ACLs (super.users; none by default).
	SuperUsers []string
	// AllowWithoutACL allows everyone to access a resource that no ACL covers (allow.everyone.if.no.acl.found; false by
	// default).
	AllowWithoutACL bool
}

// ParseSuperUsers parses the value of super.users. Principals are separated by semicolons, because certificate subjects
// contain commas.
func ParseSuperUsers(text string) []string {
	var users []string
	for user := range strings.SplitSeq(text, ";") {
		if user = strings.TrimSpace(user); user != "" {
			users = append(users, user)
		}
	}
	return users
}

// Decide determines whether a client may perform op on resource. A matching DENY rule overrides any ALLOW rule,
// regardless of their resource patterns.
func (p *Policy) Decide(img *image.Image, who audit.Who, op access.Operation, resource access.Resource) Decision {
	switch {
	case !p.Enabled:
		return Decision{Allowed: true, Reason: NoAuthorizer}
	case slices.Contains(p.SuperUsers, who.Principal):
		return Decision{Allowed: true, Reason: SuperUser}
	}
	var few [16]image.Rules // avoids an allocation for up to 16 matching resource patterns
	covering := img.RulesOn(few[:0], resource)
	if len(covering) == 0 {
		return Decision{Allowed: p.AllowWithoutACL, Reason: NoACL}
	}
	var decision Decision
	principal, everybody := image.KeyOf(who.Principal), image.KeyOf(access.Everybody)
	for at := range covering {
		for _, rules := range [...][]access.ACL{covering[at].Of(principal), covering[at].Of(everybody)} {
			for i := range rules {
				switch rule := &rules[i]; {
				case !coversOperation(rule, op) || !coversAddress(rule, who.Address):
				case rule.Permission != access.Allow:
					return Decision{Reason: ByRule, Rule: rule}
				case !decision.Allowed:
					decision = Decision{Allowed: true, Reason: ByRule, Rule: rule}
				}
			}
		}
	}
	return decision
}

// Explain is like Decide, for a caller that has a list of ACLs instead of a metadata image.
func (p *Policy) Explain(rules []access.ACL, who audit.Who, op access.Operation, resource access.Resource) Decision {
	img := image.Empty()
	for _, rule := range rules {
		img = img.WithACL(rule)
	}
	return p.Decide(img, who, op, resource)
}

// unnamed is appended to a prefix to form a placeholder for any resource name with that prefix. The placeholder is not
// expected to match a literal ACL.
const unnamed = "\x00"

// AllowsSome reports whether a client may perform op on at least one resource of the given type, whether or not that
// resource exists (KIP-679).
func (p *Policy) AllowsSome(img *image.Image, who audit.Who, op access.Operation, kind access.ResourceType) bool {
	if decision := p.Decide(img, who, op, access.Resource{Type: kind, Name: unnamed}); decision.Allowed ||
		decision.Reason == ByRule { // a wildcard rule decides for all names
		return decision.Allowed
	}
	for _, principal := range [...]string{who.Principal, access.Everybody} {
		for rule := range img.ACLsOf(principal, kind) {
			if rule.Permission != access.Allow || !coversOperation(&rule, op) {
				continue
			}
			if rule.Pattern == access.Prefixed {
				rule.Resource.Name += unnamed
			}
			if p.Decide(img, who, op, rule.Resource).Allowed {
				return true
			}
		}
	}
	return false
}

// coversOperation reports whether a rule applies to an operation. An ALLOW can imply Describe or DescribeConfigs. A
// DENY implies nothing.
func coversOperation(rule *access.ACL, op access.Operation) bool {
	switch rule.Operation {
	case op, access.All:
		return true
	case access.Read, access.Write, access.Delete, access.Alter:
		return op == access.Describe && rule.Permission == access.Allow
	case access.AlterConfigs:
		return op == access.DescribeConfigs && rule.Permission == access.Allow
	}
	return false
}

// coversAddress reports whether a rule's host matches a client, comparing parsed addresses. An unknown address
// matches every DENY, but only a wildcard ALLOW.
func coversAddress(rule *access.ACL, client netip.Addr) bool {
	switch {
	case rule.Host == access.Wildcard:
		return true
	case !client.IsValid():
		return rule.Permission != access.Allow
	}
	client = client.Unmap().WithZone("")
	if strings.Contains(rule.Host, "/") {
		hosts, err := netip.ParsePrefix(rule.Host)
		return err == nil && hosts.Contains(client)
	}
	host, err := netip.ParseAddr(rule.Host)
	return err == nil && host.Unmap().WithZone("") == client
}

// CheckHost validates the host of an ACL. It rejects a CIDR range (KIP-1276) that is malformed or could match no
// client. As in Kafka, any text without a slash is accepted.
func CheckHost(host string) error {
	if !strings.Contains(host, "/") {
		return nil
	}
	if hosts, err := netip.ParsePrefix(host); err != nil || hosts.Addr().Is4In6() {
		return fmt.Errorf("host %.64q is not a valid address range: use the form 10.0.0.0/8 or fd00::/8: %w", host,
			kafka.InvalidRequest)
	}
	return nil
}
