//go:build integration

package simulation

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/testbed"
)

// With an authorizer, the HTTP API needs a login. The schema registry then asks for the same one.
const operatorName, operatorPassword = "operator", "of-a-test"

// loginSettings give the HTTP API of a broker the users of its listener USERS.
func loginSettings() []string {
	return []string{
		"firn.http.security.listener=USERS", "sasl.enabled.mechanisms=PLAIN",
		"listener.name.users.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required " +
			fmt.Sprintf("user_%s=%q;", operatorName, operatorPassword),
	}
}

// accessRules adds and removes ACLs, credentials and quotas through any broker. It never repeats a request, since one
// without a response may act at any later time. At the end every broker knows what was acknowledged.
func accessRules(a *actor) {
	a.set("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:ANONYMOUS;User:"+operatorName)
	known, changed := testbed.Grants{}, map[testbed.Grant]time.Time{}
	a.onSetback = append(a.onSetback, func(to setback) {
		maps.DeleteFunc(known, func(g testbed.Grant, _ bool) bool {
			return a.excuse("change-after-checkpoint", !changed[g].Before(to.since))
		})
	})
	a.work(func(a *actor) {
		client := a.client(kgo.RequestRetries(0))
		defer client.Close()
		var given []testbed.Grant
		for number := 0; !a.over(); number++ {
			g := testbed.Grant{Kind: oneOf(a.random, testbed.GrantKinds()...), User: fmt.Sprint("user-", number)}
			if len(given) > 0 && a.random.IntN(3) == 0 {
				at := a.random.IntN(len(given))
				g = given[at]
				given = slices.Delete(given, at, at+1)
			}
			err := known.Change(client.Broker(oneOf(a.random, a.brokers()...).id), g)
			changed[g] = time.Now()
			a.tracef("changed the %s of %s: %v", g.Kind, g.User, err)
			if err == nil && known[g] {
				given = append(given, g)
			}
			time.Sleep(upTo(a.random, 2*time.Second))
		}
	})
	a.on(checking, func(a *actor) {
		client := a.client()
		defer client.Close()
		for _, n := range a.brokers() {
			a.within(time.Minute, n.host()+" knows all grants", func() error { return known.Compare(client.Broker(n.id)) })
		}
	})
}
