package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/settings"
)

func isSet(text string) (bool, error) { return text != "", nil }

func superUsers(text string) ([]string, error) {
	users := acl.ParseSuperUsers(text)
	for _, user := range users {
		if !strings.Contains(user, ":") {
			return nil, fmt.Errorf("%q is not a principal: write User:%s", user, user)
		}
	}
	return users, nil
}

// checkAuthorization reports authorization settings that probably allow or deny more than intended.
func (r *reader) checkAuthorization(cfg *Config) {
	policy := &cfg.Authorization
	for _, user := range policy.SuperUsers {
		if strings.Contains(strings.ReplaceAll(user, " ", ""), ",User:") {
			r.settings.warn("super.users: %q is read as one user, because names may contain commas: separate users with ;", user)
		}
	}
	_, saysDefault := r.lookup("allow.everyone.if.no.acl.found")
	controllers := cfg.Quorum.ToControllers
	switch {
	case !policy.Enabled:
		if len(policy.SuperUsers) > 0 || saysDefault {
			r.settings.warn("all operations are allowed: super.users and allow.everyone.if.no.acl.found take effect only with "+
				"authorizer.class.name=%s", settings.StandardAuthorizer)
		}
	case cfg.Alone():
		if len(policy.SuperUsers) == 0 && !policy.AllowWithoutACL {
			r.settings.warn("super.users is empty: nobody can create ACLs unless an existing ACL allows it")
		}
	// A node without a controller listener needs no super users: no other node connects to it before it has loaded the
	// ACLs.
	case cfg.Quorum.Listener == nil:
	case !controllers.TLS && !controllers.SASL && !slices.Contains(policy.SuperUsers, access.Anonymous):
		r.failAt("super.users", fmt.Errorf("the nodes would reject each other: on listener %s their principal is %s; give "+
			"it TLS or SASL and list their principals here, or list %[2]s", controllers.Name, access.Anonymous))
	case len(policy.SuperUsers) == 0:
		r.failAt("super.users", errors.New("the nodes would reject each other: list their principals here"))
	}
}
