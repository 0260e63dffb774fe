//go:build integration

package httpapi

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/keystore/certtest"
	"github.com/firnlog/firn/internal/settings"
)

// withLogins plays a scenario with three nodes whose consoles ask for a login, over TLS. The visitor is the super user
// root, at a node that is not the controller. All passwords have "hush" in them.
func withLogins(t *testing.T, body func(g *testbed.Guarded, root *testbed.Visitor)) {
	dir, ca := t.TempDir(), certtest.NewCA("ca")
	testbed.InCluster(t, 1, 3, []string{
		"authorizer.class.name=" + settings.StandardAuthorizer, "super.users=User:ANONYMOUS;User:root",
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512", "firn.http.security.listener=USERS",
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,USERS:SASL_SSL",
		`listener.name.users.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_root="hush";`,
	}, func(c *testbed.Cluster) {
		g := &testbed.Guarded{Cluster: c, Dir: dir, CA: ca}
		c.Logs = io.MultiWriter(c.Logs, g)
		for id := 1; id <= 3; id++ {
			clients := fmt.Sprintf("PLAINTEXT://%s:9092,USERS://%[1]s:9094", testbed.HostName(id))
			c.Member(id).Settings = []string{
				"advertised.listeners=" + clients, "listeners=" + clients + ",CONTROLLER://" + testbed.HostName(id) + ":9093",
				"ssl.keystore.location=" + g.Certify(id, "node", ca),
			}
		}
		c.Begin(1, 2, 3)
		body(g, logIn(g, c.Others(c.Controller())[0], "root", "hush"))
		if g.Logged("hush") {
			c.Error("a password is in the log")
		}
	})
}

func logIn(g *testbed.Guarded, node int, name, password string) *testbed.Visitor {
	g.Helper()
	v := &testbed.Visitor{Cluster: g.Cluster, Node: node, TLS: &tls.Config{RootCAs: g.CA.Pool()}}
	v.Call("GET /topics", nil, 401)
	v.Call("POST /session", view.Login{Name: name, Password: password + "?"}, 401)
	v.Call("POST /session", view.Login{Name: name, Password: password}, 200, "User:"+name)
	return v
}

func allowing(user, operation, kind, name string) view.ACL {
	return view.ACL{Principal: user, Operation: operation, ResourceType: kind, Resource: name}
}

func TestAccessIsCheckedForEveryCall(t *testing.T) {
	withLogins(t, func(g *testbed.Guarded, root *testbed.Visitor) {
		t := g.T
		for _, topic := range []string{"open", "secret"} {
			g.CreateTopic(topic, 1, testbed.Tiered(nil))
			g.ProduceBatches(topic, 0, 0, 10)
			g.CommitOffsets("ours", topic, 1)
			g.CommitOffsets("theirs", topic, 2)
		}
		root.Call("PUT /users/alice", view.UserChange{Password: "hush-a"}, 200)
		root.Call("POST /acls", view.ACLChange{ACLs: []view.ACL{
			allowing("alice", "describe", "topic", "open"), allowing("alice", "describe", "group", "ours"),
		}}, 200)
		g.Sleep(time.Second)
		alice := logIn(g, g.Others(g.CoordinatorOf("ours"))[0], "alice", "hush-a")
		for _, path := range []string{"/topics?internal=true", "/topics/open", "/topics/open/loss", "/topics/open/groups", "/groups", "/groups/ours"} {
			if body := string(alice.Call("GET "+path, nil, 200, "ours")); strings.Contains(body, "secret") || strings.Contains(body, "theirs") {
				t.Errorf("%s: %s", path, body)
			}
		}
		testbed.ExpectEqual(t, "what is missing", testbed.Sees[view.Topic](alice, "/topics/open").Actions.Delete,
			view.Action{Why: "User:alice is not authorized to DELETE TOPIC:open: grant the permission with `firn acl add`"})
		plan := testbed.Sees[view.ResetPlan](alice, "/groups/ours/reset?to=end")
		reset, rule := view.Reset{Partitions: plan.Partitions}, view.ACLChange{ACLs: []view.ACL{allowing("alice", "describe", "topic", "open")}}
		for route, document := range map[string]any{
			"GET /overview": nil, "GET /topics/secret": nil, "GET /topics/none": nil, "GET /topics/secret/loss": nil,
			"GET /topics/secret/groups": nil, "GET /topics/open/settings": nil, "GET /topics/open/acls": nil,
			"POST /topics": view.NewTopic{Name: "new"}, "DELETE /topics/open?confirm=open": nil,
			"POST /topics/open/partitions": view.MorePartitions{Total: 2},
			"PATCH /topics/open/settings":  view.SettingsChange{Reset: []string{"retention.ms"}},
			"GET /groups/theirs":           nil, "GET /groups/ours/reset?group=theirs": nil, "GET /groups/ours/reset?to=0&topic=secret": nil,
			"POST /groups/ours/reset": reset, "DELETE /groups/ours?confirm=ours": nil, "DELETE /groups/ours/offsets?topic=open": nil,
			"GET /history": nil, "GET /history/open": nil, "POST /history/open/seal": nil, "GET /restore": nil,
			"GET /users": nil, "PUT /users/bob": view.UserChange{Password: "hush-b"}, "DELETE /users/alice?confirm=alice": nil,
			"GET /acls": nil, "POST /acls": rule, "DELETE /acls": rule, "GET /acls/check": nil, "GET /denials": nil,
			"GET /quotas": nil, "PUT /quotas": view.Quota{User: "alice", Key: "producer_byte_rate", Value: 1},
		} {
			alice.Call(route, document, 403)
		}

		// The coordinator, which is another broker, judges alice and not the broker that asks.
		root.Call("POST /acls", view.ACLChange{ACLs: []view.ACL{allowing("alice", "read", "topic", "open")}}, 200)
		g.Sleep(time.Second)
		alice.Call("POST /groups/ours/reset", reset, 403, "GROUP_AUTHORIZATION_FAILED")
		newest := testbed.Sees[view.Denials](root, "/denials").Denials[0]
		if newest.Principal != "User:alice" || newest.API != "OffsetCommit" || int(newest.Broker) != g.CoordinatorOf("ours") {
			t.Errorf("%+v", newest)
		}
		root.Call("POST /acls", view.ACLChange{ACLs: []view.ACL{allowing("alice", "read", "group", "ours")}}, 200)
		g.Sleep(time.Second)
		alice.Call("POST /groups/ours/reset", reset, 200)
		if !g.Logged(`msg="offsets reset"`) || !g.Logged("audit.principal=User:alice") || !g.Logged(`msg="ACL created"`) {
			t.Error("the audit log lacks a change")
		}
		root.Call("DELETE /groups/ours/offsets?topic=open", nil, 200)
		root.Call("DELETE /groups/theirs?confirm=theirs", nil, 200)
		for _, line := range []string{"audit.group=ours audit.topic=open\n", "audit.group=theirs\n", `msg="group deleted"`} {
			if !g.Logged(line) {
				t.Errorf("the coordinator's audit log lacks %q", line)
			}
		}
	})
}

func TestAccessToDescribeClusterRevealsNoMoreThanKafka(t *testing.T) {
	withLogins(t, func(g *testbed.Guarded, root *testbed.Visitor) {
		g.CreateTopic("orders", 1, nil)
		g.CommitOffsets("theirs", "orders", 0)
		root.Call("PUT /users/alice", view.UserChange{Password: "hush-a"}, 200)
		root.Call("POST /acls", view.ACLChange{ACLs: []view.ACL{allowing("alice", "describe", "cluster", "")}}, 200)
		g.Sleep(time.Second)
		alice := logIn(g, 1, "alice", "hush-a")
		testbed.ExpectEqual(g.T, "a group that is only listed", testbed.Sees[view.Groups](alice, "/groups").Groups,
			[]view.GroupRow{{Name: "theirs", State: "Empty", Type: "classic", Members: -1, Lag: -1, LagSeconds: -1}})
		payer := g.Client(append(g.OverTLS(g.CA.Issue("alice")), testbed.ByScram("alice", "hush-a"))...)
		g.ExpectErrors(payer.SeedBrokers()[0], &kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKeys: []string{"payer"}},
			kafka.TransactionalIDAuthorizationFailed)
		root.Call("GET /denials", nil, 200, "payer")
		if body := alice.Call("GET /denials", nil, 200); strings.Contains(string(body), "payer") {
			g.Errorf("a transactional id that she may not describe: %s", body)
		}
	})
}

func TestAccessAPIManagesUsersACLsAndQuotas(t *testing.T) {
	withLogins(t, func(g *testbed.Guarded, root *testbed.Visitor) {
		t := g.T
		root.Call("PUT /users/alice", view.UserChange{}, 400)
		root.Call("PUT /users/alice", view.UserChange{Password: "hush", Mechanisms: []string{"MD5"}}, 400, "SCRAM-SHA-512")
		root.Call("PUT /users/alice", view.UserChange{Password: "hush-1"}, 200)
		testbed.ExpectEqual(t, "users", testbed.Sees[view.Users](root, "/users").Users, []view.User{
			{Name: "alice", Mechanisms: []string{"SCRAM-SHA-256", "SCRAM-SHA-512"}},
			{Name: "root", Mechanisms: []string{"PLAIN"}, Super: true},
		})
		g.Sleep(time.Second)
		alice := logIn(g, g.Controller(), "alice", "hush-1")
		root.Call("PUT /users/alice", view.UserChange{Password: "hush-2"}, 200)
		g.Sleep(time.Second)
		alice.Call("GET /topics", nil, 401, "ended")
		alice = logIn(g, g.Controller(), "alice", "hush-2")
		root.Call("DELETE /users/root?confirm=root", nil, 409, "sasl.jaas.config")
		root.Call("DELETE /users/alice", nil, 400, "confirm")
		root.Call("DELETE /users/alice?confirm=alice", nil, 200)
		g.Sleep(time.Second)
		alice.Call("GET /topics", nil, 401, "ended")

		allow := view.ACL{Principal: "User:bob", Host: "*", Permission: "ALLOW", Operation: "ALL", ResourceType: "TOPIC", Pattern: "PREFIXED", Resource: "or"}
		deny := view.ACL{Principal: "User:*", Host: "10.0.0.7", Permission: "DENY", Operation: "WRITE", ResourceType: "TOPIC", Pattern: "LITERAL", Resource: "*"}
		root.Call("POST /acls", view.ACLChange{ACLs: []view.ACL{allow, deny, allowing("carol", "read", "group", "g")}}, 200)
		root.Call("POST /acls", view.ACLChange{ACLs: []view.ACL{allowing("bob", "peek", "topic", "t")}}, 400, "READ")
		byName := allowing("bob", "read", "topic", "salaries")
		byName.Host = "app.example.com"
		for words, rule := range map[string]view.ACL{
			"wildcard only": allowing("bob", "read", "topic", "sal*"), "host names never match": byName,
			"not a user principal": allowing("user:bob", "read", "topic", "salaries"),
		} {
			root.Call("POST /acls", view.ACLChange{ACLs: []view.ACL{rule}}, 400, words)
			root.Call("DELETE /acls", view.ACLChange{ACLs: []view.ACL{rule}}, 404)
		}
		root.Call("PUT /users/User:bob", view.UserChange{Password: "hush"}, 400, "without the User: prefix")
		root.Call("PUT /quotas", view.Quota{User: "User:bob", Key: "producer_byte_rate", Value: 1}, 400, "User: prefix")
		testbed.ExpectEqual(t, "the ACLs of bob", testbed.Sees[view.ACLs](root, "/acls?principal=bob").ACLs, []view.ACL{deny, allow})
		root.Call("GET /topics/orders/acls", nil, 200, "the name starts with or", "it applies to all topics")
		const check = "/acls/check?principal=bob&resource_type=topic&resource=orders&operation="
		for query, want := range map[string]*view.ACL{"write&host=10.0.0.8": &allow, "write&host=10.0.0.7": &deny, "all&host=10.0.0.7": &deny} {
			if got := testbed.Sees[view.ACLDecision](root, check+query); got.Allowed != (want == &allow) || *got.Rule != *want {
				t.Errorf("%s: %+v", query, got)
			}
		}
		root.Call("DELETE /acls", view.ACLChange{ACLs: []view.ACL{allow}}, 200)
		root.Call("DELETE /acls", view.ACLChange{ACLs: []view.ACL{allow}}, 404)
		root.Call("GET "+check+"read", nil, 200, `"allowed":false`, `"rule":null`)

		quota := view.Quota{User: "<default>", Key: "producer_byte_rate", Value: 1 << 20}
		root.Call("PUT /quotas", view.Quota{User: "bob", Key: "speed", Value: 1}, 400)
		root.Call("PUT /quotas", quota, 200)
		g.CreateTopic("orders", 1, nil)
		g.Sleep(time.Until(time.Now().Truncate(10 * time.Second).Add(11 * time.Second)))
		g.ProduceBatches("orders", 0, 0, 100)
		g.Sleep(10 * time.Second)
		if got := testbed.Sees[view.Quotas](root, "/quotas").Quotas; len(got) != 1 || got[0].Quota != quota || got[0].Use < 1000 || got[0].Use > 2000 {
			t.Errorf("%+v", got)
		}
		quota.Value = 0
		root.Call("PUT /quotas", quota, 200)
		root.Call("GET /quotas", nil, 200, `"quotas":[]`)
	})
}

func TestAccessIsCheckedBeforeBoundedBodyIsDecoded(t *testing.T) {
	withLogins(t, func(g *testbed.Guarded, root *testbed.Visitor) {
		g.CreateTopic("events", 1, nil)
		root.Call("PUT /users/alice", view.UserChange{Password: "hush-a"}, 200)
		g.Sleep(time.Second)
		alice := logIn(g, 1, "alice", "hush-a")
		malformed := strings.Repeat(" ", 20<<10) + "?" // decoding it gives 400
		for _, route := range []string{
			"POST /acls", "DELETE /acls", "PUT /quotas", "PUT /users/bob", "POST /pins", "POST /topics",
			"POST /topics/events/partitions", "PATCH /topics/events/settings", "POST /groups/g/reset",
			"POST /messages/events", "POST /messages/events/replay",
		} {
			alice.Call(route, malformed, 403)
			root.Call(route, malformed, 400)
		}
		many := strings.Repeat("{},", 100_010) + "{}]}"
		root.Call("POST /acls", `{"acls":[`+many, 400, "elements")
		root.Call("POST /pins", `{"topic":"events","partitions":[`+many, 400, "elements")
	})
}

func TestAccessOfLiveSearchEndsWithPassword(t *testing.T) {
	withLogins(t, func(g *testbed.Guarded, root *testbed.Visitor) {
		g.CreateTopic("events", 1, nil)
		root.Call("POST /acls", view.ACLChange{ACLs: []view.ACL{allowing("alice", "read", "topic", "events")}}, 200)
		transport := &http.Transport{
			DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: g.CA.Pool()},
			DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
				return g.Network.Host(testbed.ClientHost).Dial(ctx, address)
			},
		}
		for route, document := range map[string]any{
			"PUT /users/alice": view.UserChange{Password: "hush-b"}, "DELETE /users/alice?confirm=alice": nil,
		} {
			root.Call("PUT /users/alice", view.UserChange{Password: "hush-a"}, 200)
			ctx, cancel := context.WithTimeout(g.T.Context(), 10*time.Second)
			request := testbed.Try(http.NewRequestWithContext(ctx, http.MethodGet,
				"https://"+testbed.HostName(root.Node)+":9644"+view.PathMessages+"/events?start=live", nil)).OrFail(g.T)
			request.SetBasicAuth("alice", "hush-a")
			response := testbed.Try(transport.RoundTrip(request)).OrFail(g.T)
			root.Call(route, document, 200)
			if body, err := io.ReadAll(response.Body); err != nil || !strings.Contains(string(body), "the credentials have expired") {
				g.Errorf("after %s: %s, %v", route, body, err)
			}
			_ = response.Body.Close()
			cancel()
		}
	})
}

func TestAccessToRecordsIsAuditedOnEveryRoute(t *testing.T) {
	withLogins(t, func(g *testbed.Guarded, root *testbed.Visitor) {
		for _, topic := range []string{"shown", "pinned"} {
			g.CreateTopic(topic, 1, testbed.Tiered(nil))
			g.ProduceBatches(topic, 0, 0, 1)
		}
		g.Sleep(time.Second)
		if g.Logged("msg=read ") {
			g.Error("replication is audited as a read")
		}
		root.Call("GET /messages/shown/0/0", nil, 200)
		root.Call("POST /pins", view.PinRequest{Topic: "pinned"}, 200)
		for _, line := range []string{"audit.topic=shown audit.api=Fetch", `audit.topic=pinned audit.api="POST /api/v1/pins"`} {
			if !g.Logged(line) {
				g.Errorf("the audit log lacks %q", line)
			}
		}
	})
}
