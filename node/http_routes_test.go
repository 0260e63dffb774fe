package node

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/vfs"
)

// auditedNode is a node with a tiered, compacted topic named cold. It records the audit lines of HTTP routes.
type auditedNode struct {
	*memoryNode

	mu    sync.Mutex // guards lines
	lines []string
}

// Write takes one line of the log.
func (n *auditedNode) Write(text []byte) (int, error) {
	var line struct {
		Msg   string
		Audit struct{ Principal, API, Operation, Resource, Path, Pin, Topic string }
	}
	err := json.Unmarshal(text, &line)
	if a := line.Audit; strings.Contains(a.API, "/api/") {
		event := "change " + a.Path
		if a.Operation != "" {
			event = "denied " + strings.ToUpper(a.Operation+" "+a.Resource)
		} else if a.Pin != "" {
			event = "pinned " + a.Topic
		} else if line.Msg == "read" {
			event = "read " + a.Topic
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		n.lines = append(n.lines, a.Principal+" "+a.API+": "+event)
	}
	return len(text), err
}

// audited returns the lines since its last call.
func (n *auditedNode) audited() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	lines := strings.Join(n.lines, "\n")
	n.lines = nil
	return lines
}

func startAuditedNode(t *testing.T, settings ...string) *auditedNode {
	n := &auditedNode{}
	n.memoryNode = startLoggingNode(t, slog.NewJSONHandler(n, nil), vfs.NewMem(), pebblevfs.NewMem(), settings...)
	configs := map[string]*string{"remote.storage.enable": new("true"), "cleanup.policy": new("compact")}
	if _, err := n.admin.CreateTopic(t.Context(), 1, 1, configs, "cold"); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Minute) // tiering starts
	return n
}

// startSecuredNode knows a viewer and an operator of the cluster, a reader of the topic, nobody, and root.
func startSecuredNode(t *testing.T) *auditedNode {
	n := startAuditedNode(t, "listeners=PLAINTEXT://broker:9092,SASL_PLAINTEXT://broker:9093",
		"sasl.enabled.mechanisms=PLAIN", "firn.http.security.listener=SASL_PLAINTEXT",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule "+
			`required user_nobody="p" user_viewer="p" user_reader="p" user_operator="p" user_root="p";`,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:ANONYMOUS;User:root")
	for _, rule := range []*kadm.ACLBuilder{
		kadm.NewACLs().Allow("User:viewer").Clusters().Operations(kadm.OpDescribe),
		kadm.NewACLs().Allow("User:operator").Clusters().Operations(kadm.OpAlter),
		kadm.NewACLs().Allow("User:reader").Topics("cold").Operations(kadm.OpRead),
	} {
		created, err := n.admin.CreateACLs(t.Context(), rule.ResourcePatternType(kadm.ACLPatternLiteral))
		if err != nil || created[0].Err != nil {
			t.Fatal(created, err)
		}
	}
	synctest.Wait()
	return n
}

// call sends "METHOD PATH" as a user, or without credentials. The body fits a pin or an undo.
func (n *auditedNode) call(user, route string) (int, string) {
	n.t.Helper()
	method, path, _ := strings.Cut(route, " ")
	document := `{"topic":"cold"}`
	if strings.HasPrefix(path, view.PathUndo) {
		document = "{}"
	}
	request, err := http.NewRequest(method, "http://broker:9644"+path, strings.NewReader(document))
	if err != nil {
		n.t.Fatal(err)
	}
	if user != "" {
		request.SetBasicAuth(user, "p")
	}
	response, err := (&http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return n.hosts.Host("client").Dial(ctx, address)
		},
	}).RoundTrip(request)
	if err != nil {
		n.t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.Header.Get("Content-Type") != "application/json" {
		n.t.Fatalf("%s: %v, headers %v", route, err, response.Header)
	}
	synctest.Wait() // for what the call has started
	return response.StatusCode, string(body)
}

// fill turns a pattern into a valid request. If it names a pin, that is a new one of the owner.
func (n *auditedNode) fill(pattern, owner string) string {
	n.t.Helper()
	var pin view.Pin
	if strings.Contains(pattern, "{id}") {
		if status, body := n.call(owner, "POST "+view.PathPins); json.Unmarshal([]byte(body), &pin) != nil || pin.ID == "" {
			n.t.Fatalf("a new pin: %d %s", status, body)
		}
	}
	return strings.NewReplacer("{topic}", "cold", "{id}", pin.ID,
		"POST "+view.PathVerify, "POST "+view.PathVerify+"?depth=listing&topic=cold").Replace(pattern)
}

type operatorRoute struct{ pattern, allowed, denial string }

// operatorRoutes are the routes that the command line uses, with the users that they serve and what others lack.
func operatorRoutes() []operatorRoute {
	const describe, alter, read = "DESCRIBE CLUSTER:KAFKA-CLUSTER", "ALTER CLUSTER:KAFKA-CLUSTER", "READ TOPIC:COLD"
	return []operatorRoute{
		{"GET /api/v1/health", "viewer operator", describe},
		{"GET /api/v1/scrub", "viewer operator", describe},
		{"POST /api/v1/scrub", "operator", alter},
		{"GET /api/v1/tier", "viewer operator", describe},
		{"GET /api/v1/tier/{topic}", "reader", read},
		{"GET /api/v1/compaction/{topic}", "reader", read},
		{"POST /api/v1/compaction/{topic}", "operator", alter},
		{"GET /api/v1/verify", "viewer operator", describe},
		{"POST /api/v1/verify", "operator", alter},
		{"DELETE /api/v1/verify", "operator", alter},
		{"GET /api/v1/garbage", "viewer operator", describe},
		{"POST /api/v1/garbage", "operator", alter},
		{"GET /api/v1/pins", "viewer operator", describe},
		{"POST /api/v1/pins", "reader", read},
		{"POST /api/v1/pins/{id}", "reader operator", read},
		{"DELETE /api/v1/pins/{id}", "reader operator", read},
	}
}

func TestStatusPermissionAndAuditLinesOfEachOperatorRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSecuredNode(t)
		for _, route := range operatorRoutes() {
			time.Sleep(time.Minute + time.Second) // the same denial is logged once a minute
			if status, body := n.call("", n.fill(route.pattern, "reader")); status != http.StatusUnauthorized {
				t.Errorf("%s without credentials: %d %s", route.pattern, status, body)
			}
			for _, user := range []string{"nobody", "viewer", "reader", "operator"} {
				request, prefix := n.fill(route.pattern, "reader"), "User:"+user+" "+route.pattern+": "
				method, path, _ := strings.Cut(request, " ")
				allowed, want, lines := strings.Contains(route.allowed, user), http.StatusOK, []string{}
				if method != http.MethodGet && (allowed || strings.HasPrefix(path, view.PathPins)) {
					lines = append(lines, prefix+"change "+path)
				}
				if !allowed {
					want, lines = http.StatusForbidden, append(lines, prefix+"denied "+route.denial)
				} else if request == "POST "+view.PathPins {
					lines = append(lines, prefix+"pinned cold", prefix+"read cold")
				} else if route.pattern == "POST /api/v1/pins/{id}" && user != "reader" { // the reader has just made the pin
					lines = append(lines, prefix+"read cold")
				}
				n.audited()
				status, body := n.call(user, request)
				if got := n.audited(); status != want || got != strings.Join(lines, "\n") {
					t.Errorf("%s as %s: %d %s%s\nwant %d\n%s", request, user, status, body, got, want, strings.Join(lines, "\n"))
				}
			}
		}
	})
}

func TestAnswersNameOnlyTopicsThatTheCallerMayDescribe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSecuredNode(t)
		n.call("root", n.fill("POST /api/v1/verify", ""))
		for _, pattern := range []string{"POST /api/v1/pins/{id}", "GET /api/v1/tier", "GET /api/v1/pins", "GET /api/v1/verify"} {
			for user, sees := range map[string]bool{"root": true, "viewer": false} {
				if _, body := n.call(user, n.fill(pattern, "reader")); strings.Contains(body, "cold") != sees {
					t.Errorf("%s as %s: %s", pattern, user, body)
				}
			}
		}
	})
}

func TestOperatorRoutesOnAReadOnlyListenerAndWithBadInput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startAuditedNode(t)
		for _, route := range operatorRoutes() {
			want := http.StatusForbidden
			if strings.HasPrefix(route.pattern, "GET") || strings.Contains(route.pattern, view.PathPins) {
				want = http.StatusOK
			}
			if status, body := n.call("", n.fill(route.pattern, "")); status != want {
				t.Errorf("%s: %d %s, want %d", route.pattern, status, body, want)
			}
		}
	})
	synctest.Test(t, func(t *testing.T) {
		n := startAuditedNode(t, "firn.http.write=true")
		n.createTopic("plain", 1)
		for request, want := range map[string]int{
			"GET /api/v1/tier/missing":                          404,
			"GET /api/v1/compaction/missing":                    404,
			"GET /api/v1/compaction/cold?partition=1":           400,
			"POST /api/v1/compaction/plain":                     409,
			"GET /api/v1/verify?broker=x":                       400,
			"GET /api/v1/verify?broker=7":                       503,
			"DELETE /api/v1/verify?broker=x":                    400,
			"POST /api/v1/verify?depth=none":                    409,
			"POST /api/v1/verify?depth=listing&topic=missing":   409,
			"POST /api/v1/pins/1":                               400,
			"POST /api/v1/pins/" + strings.Repeat("0", 32):      404,
			"DELETE /api/v1/pins/" + strings.Repeat("0", 32):    404,
			n.fill("POST /api/v1/pins/{id}?lease.ms=-1", ""):    400,
			n.fill("POST /api/v1/pins/{id}?lease.ms=never", ""): 400,
		} {
			if status, body := n.call("", request); status != want || !strings.HasPrefix(body, `{"error":"`) {
				t.Errorf("%s: %d %s, want %d", request, status, body, want)
			}
		}
	})
}
