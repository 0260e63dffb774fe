package login

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

func TestACatalogTokenIsValidInItsClusterUntilItsPasswordChangesOrItExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bob := credentialsOf(t, "bob", "first")
		node := func(secret string, config Config, users ...access.Credential) *door {
			d := newDoor(t, nil, config, users...)
			d.service.Apply(image.Empty().WithBrokerConfig(SecretResource, map[string]string{secretKey: secret}), image.Delta{})
			return d
		}
		changed := byPassword()
		changed.Passwords["alice"] = "second"
		for name, password := range map[string]string{"alice": "plain-secret", "bob": "first"} {
			check := func(what string, d *door, token string, want bool) {
				if ticket, err := d.CatalogTicket(t.Context(), "", token); (err == nil) != want || want && ticket.Principal != "User:"+name {
					t.Errorf("%s, %s: %q, %v", name, what, ticket.Principal, err)
				}
			}
			issuer := node("s", byPassword(), bob...)
			if _, err := issuer.IssueCatalogToken(t.Context(), "", name, "wrong"); err != ErrRejected {
				t.Errorf("a wrong password: %v", err)
			}
			token, err := issuer.IssueCatalogToken(t.Context(), "", name, password)
			must(t, err)
			for i := range token {
				check("altered", issuer, token[:i]+string(token[i]^1)+token[i+1:], false)
			}
			check("another node", node("s", byPassword(), bob...), token, true)
			check("another cluster", node("other", byPassword(), bob...), token, false)
			check("a new password", node("s", changed, credentialsOf(t, "bob", "second")...), token, false)
			check("a deleted user", node("s", Config{Mechanisms: changed.Mechanisms}), token, false)
			time.Sleep(CatalogTokenLifetime)
			check("expired", issuer, token, false)

			issuer = node("", byPassword(), bob...)
			token, err = issuer.IssueCatalogToken(t.Context(), "", name, password)
			must(t, err)
			check("no secret", issuer, token, true)
			check("no secret, another node", node("", byPassword(), bob...), token, false)
		}
	})
}
