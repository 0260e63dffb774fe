//go:build integration

package guards

import (
	"encoding/base64"
	"os"
	"regexp"
	"strings"
	"testing"
)

// httpPatterns returns the routes of the HTTP listener. A test of package node keeps their reference complete.
func httpPatterns(t *testing.T) (patterns []string) {
	page, err := os.ReadFile("../../docs/reference/http-api.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range regexp.MustCompile("(?m)^\\| `([A-Z]+ /[^`]*)` \\|").FindAllSubmatch(page, -1) {
		patterns = append(patterns, string(match[1]))
	}
	return patterns
}

// httpRows are run in order.
func httpRows(o objects) []routeRow {
	long, many := `"`+strings.Repeat("x", scaled(4_000_000))+`"`, func(element string) string { return numbered(element, scaled(49_000)) }
	one := func(bodies ...string) []string { return bodies }
	const acl, costly = `{"principal":"u@","operation":"READ","resource_type":"TOPIC","resource":"t"}`, `"(?:abcdefghijklmnopqrstuvwxyz){1000}"`
	acls := one(`{"acls":[`+numbered(acl, scaled(10_000))+`]}`, `{"acls":[`+many(acl)+`]}`)
	from, store := `{"from":["`+o.source+`"],"topics":`, `{"url":"`+o.store+`","prefix":`
	wide := `"remote|` + strings.ReplaceAll(numbered("t@", scaled(3000)), ",", "|") + `"`
	link := one(from+wide+`}`, from+costly+`}`, from+long+`}`)
	topics := one(`{"topics":[`+many(`"remote"`)+`]}`, `{"topics":[`+many(`"t@"`)+`]}`)
	key := base64.StdEncoding.EncodeToString(make([]byte, 32))
	credential := `{"user":"u@","mechanism":"SCRAM-SHA-256","iterations":4096,"salt":"` + key + `","stored_key":"` + key + `","server_key":"` + key + `"}`
	settings, keys := `{`+many(`"setting.@":"1"`)+`}`, one(strings.ReplaceAll(many("key-@"), ",", "\n"))
	const confirm, filter, topic = "confirm=private", "regex=true&value=(?:a?b){1000}|", "topic=private"
	loops := "where=" + strings.Repeat("[0,1,2,3,4,5,6,7,8,9].all(a,", 30) + "true" + strings.Repeat(")", 30)
	doubling := "where=[record.topic]" + strings.Repeat(".map(x,x%2Bx)", 60) + "==[]"
	const job = 64 // MiB for a route that has the topic's segments read or written
	return []routeRow{
		{pattern: "GET /", stranger: 200},
		{pattern: "GET /console/{file}", status: 404, stranger: 404},
		{pattern: "GET /healthz", stranger: 200},
		{pattern: "GET /readyz", repeat: "replicas=in-sync", stranger: 200},
		{pattern: "GET /metrics"},
		{pattern: "GET /debug/pprof/"},
		{pattern: "GET /debug/pprof/profile", query: "seconds=1"},
		{pattern: "GET /debug/pprof/symbol"},
		{pattern: "GET /debug/pprof/trace", query: "seconds=0.01"},
		{pattern: "GET /api/v1/session", stranger: 200},
		{pattern: "POST /api/v1/session", bodies: one(`{"name":` + long + `}`), status: 400, stranger: 400},
		{pattern: "DELETE /api/v1/session", stranger: 200},
		{pattern: "POST /iceberg/v1/oauth/tokens", bodies: one(long), status: 400, stranger: 400},
		{pattern: "POST /iceberg/", bodies: one(long), status: 403},
		{pattern: "DELETE /iceberg/", status: 403},
		{pattern: "GET /iceberg/v1/config", stranger: 200},
		{pattern: "GET /iceberg/v1/namespaces", stranger: 200},
		{pattern: "GET /iceberg/v1/namespaces/{namespace}", stranger: 404},
		{pattern: "GET /iceberg/v1/namespaces/{namespace}/tables", stranger: 404},
		{pattern: "GET /iceberg/v1/namespaces/{namespace}/tables/{table}", stranger: 404},

		{pattern: "POST /api/v1/acls", bodies: acls, allocates: 64},
		{pattern: "GET /api/v1/acls", repeat: "principal=u1"},
		{pattern: "GET /api/v1/acls/check", query: "principal=u1&operation=READ&resource_type=TOPIC&resource=t"},
		{pattern: "DELETE /api/v1/acls", bodies: acls, allocates: 64},
		{pattern: "GET /api/v1/denials"},
		{pattern: "PUT /api/v1/quotas", bodies: one(`{"user":"u","key":"producer_byte_rate","value":1}`, `{"user":`+long+`,"key":"producer_byte_rate","value":1}`)},
		{pattern: "GET /api/v1/quotas"},
		{pattern: "PUT /api/v1/users/{name}", bodies: one(`{"password":`+long+`}`, `{"password":"p","mechanisms":[`+many(`"SCRAM-SHA-256"`)+`]}`)},
		{pattern: "GET /api/v1/users"},
		{pattern: "DELETE /api/v1/users/{name}", query: confirm},

		{pattern: "POST /api/v1/attachments", bodies: one(store+`"a.","pattern":`+wide+`}`, store+`"a.","pattern":`+costly+`}`, store+long+`}`)},
		{pattern: "GET /api/v1/attachments"},
		{pattern: "DELETE /api/v1/attachments/{cluster}"},
		{pattern: "POST /api/v1/links/{name}/check", bodies: link},
		{pattern: "POST /api/v1/links/{name}", bodies: link, allocates: 16}, // compiles the pattern and starts the copy
		{pattern: "POST /api/v1/links/{name}/pause", bodies: topics},
		{pattern: "POST /api/v1/links/{name}/resume", bodies: topics},
		{pattern: "POST /api/v1/links/{name}/promote", bodies: topics},
		{pattern: "POST /api/v1/links/{name}/users", bodies: one(`{"credentials":[`+numbered(credential, scaled(5000))+`]}`, `{"credentials":[`+many(`{"user":"u@"}`)+`]}`)},
		{pattern: "GET /api/v1/links"},
		{pattern: "GET /api/v1/links/{name}"},
		{pattern: "DELETE /api/v1/links/{name}"},

		{pattern: "POST /api/v1/topics", bodies: one(`{"name":"copy"}`, `{"name":"a","settings":`+settings+`}`, `{"name":`+long+`}`, `{"name":"a","partitions":2147483647}`)},
		{pattern: "GET /api/v1/topics", stranger: 200},
		{pattern: "GET /api/v1/topics/{topic}"},
		{pattern: "GET /api/v1/topics/{topic}/acls"},
		{pattern: "GET /api/v1/topics/{topic}/groups"},
		{pattern: "GET /api/v1/topics/{topic}/loss"},
		{pattern: "GET /api/v1/topics/{topic}/table", name: "exported"},
		{pattern: "GET /api/v1/topics/{topic}/settings"},
		{pattern: "POST /api/v1/topics/{topic}/settings/preview", bodies: one(`{"set":{"retention.ms":"1h"}}`, `{"set":`+settings+`}`, `{"reset":[`+many(`"retention.ms"`)+`]}`)},
		{pattern: "PATCH /api/v1/topics/{topic}/settings", bodies: one(`{"reset":["retention.ms"]}`, `{"set":`+settings+`}`, `{"reset":[`+many(`"retention.ms"`)+`]}`)},
		{pattern: "POST /api/v1/topics/{topic}/partitions", bodies: one(`{"total":21}`, `{"total":2147483647}`)},

		{pattern: "POST /api/v1/messages/{topic}", bodies: one(`{"key":"k","headers":[`+many(`{"key":"h@"}`)+`]}`, `{"key":"k","value":`+long+`}`)},
		{pattern: "GET /api/v1/messages/{topic}", query: filter, repeat: "partition=0", allocates: 24},
		{pattern: "GET /api/v1/messages/{topic}", query: loops, repeat: "where=a", allocates: 32},
		{pattern: "GET /api/v1/messages/{topic}", query: "where=size(m)>0&fields=m,m[0]", allocates: 24},
		{pattern: "GET /api/v1/messages/{topic}", query: doubling, repeat: "fields=a", allocates: 64},
		{pattern: "GET /api/v1/messages/{topic}/download", query: filter, repeat: "partition=0", allocates: 32, returns: 6},
		{pattern: "GET /api/v1/messages/{topic}/histogram", query: filter, repeat: "partition=0", allocates: 24},
		{pattern: "GET /api/v1/messages/{topic}/{partition}/{offset}", allocates: 8, returns: 1},
		{pattern: "GET /api/v1/messages/{topic}/{partition}/{offset}/{field}", returns: 1},
		{pattern: "POST /api/v1/messages/{topic}/replay", query: filter, repeat: "header=h", bodies: one(`{"to":"copy"}`, `{"to":"copy","range":`+long+`}`), allocates: 32},
		{pattern: "GET /api/v1/schemas", stranger: 200},
		{pattern: "GET /api/v1/schemas/{subject}", repeat: "compare=1"},

		{pattern: "POST /api/v1/groups/{group}/reset", bodies: one(`{"partitions":[`+numbered(plannedOffset, 19)+`]}`, `{"partitions":[`+many(strings.Replace(plannedOffset, "@", "0", 1))+`]}`)},
		{pattern: "GET /api/v1/groups/{group}/reset", query: "to=start", repeat: topic},
		{pattern: "GET /api/v1/groups", stranger: 200},
		{pattern: "GET /api/v1/groups/{group}"},
		{pattern: "DELETE /api/v1/groups/{group}/offsets", query: "topic=private:0", repeat: "topic=private:0"},
		{pattern: "DELETE /api/v1/groups/{group}", query: confirm},

		{pattern: "GET /api/v1/health"},
		{pattern: "GET /api/v1/overview"},
		{pattern: "GET /api/v1/node"},
		{pattern: "GET /api/v1/node/profiles", allocates: 32}, // encodes and compresses the heap profile
		{pattern: "GET /api/v1/sizes", stranger: 200},
		{pattern: "GET /api/v1/history"},
		{pattern: "GET /api/v1/history/{topic}", repeat: "retention.ms=1"},
		{pattern: "POST /api/v1/history/{topic}/seal", allocates: job},
		{pattern: "GET /api/v1/tier"},
		{pattern: "GET /api/v1/tier/{topic}"},
		{pattern: "POST /api/v1/tier/{topic}/drop", query: "dry_run=true", status: 409},
		{pattern: "GET /api/v1/garbage"},
		{pattern: "POST /api/v1/garbage"},
		{pattern: "GET /api/v1/restore", repeat: topic, allocates: 8}, // reads the checkpoint and lists all objects
		{pattern: "POST /api/v1/pins", bodies: one(`{"topic":"private"}`, `{"topic":"private","partitions":[`+many(`{"partition":0}`)+`]}`)},
		{pattern: "GET /api/v1/pins"},
		{pattern: "POST /api/v1/pins/{id}"},
		{pattern: "DELETE /api/v1/pins/{id}"},
		{pattern: "GET /api/v1/scrub"},
		{pattern: "POST /api/v1/scrub", repeat: "broker=1", allocates: job},
		{pattern: "GET /api/v1/compaction/{topic}"},
		{pattern: "POST /api/v1/compaction/{topic}", repeat: "partition=0", allocates: job},
		{pattern: "POST /api/v1/verify", query: "depth=listing", repeat: topic, allocates: job},
		{pattern: "GET /api/v1/verify"},
		{pattern: "DELETE /api/v1/verify"},
		{pattern: "GET /api/v1/pack/{topic}/estimate", allocates: job},
		{pattern: "POST /api/v1/pack/{topic}", allocates: job},
		{pattern: "GET /api/v1/pack/{topic}"},
		{pattern: "DELETE /api/v1/pack/{topic}", allocates: job},
		{pattern: "POST /api/v1/erasures/dry-run/{topic}", bodies: keys, allocates: job},
		{pattern: "POST /api/v1/erasures/topics/{topic}", bodies: keys, allocates: job},
		{pattern: "POST /api/v1/erasures/dry-run", query: topic, repeat: "field=a", bodies: keys, allocates: job},
		{pattern: "POST /api/v1/erasures/topics", query: topic, repeat: topic, bodies: keys, allocates: job},
		{pattern: "GET /api/v1/erasures"},
		{pattern: "GET /api/v1/erasures/{id}", status: 404},

		{pattern: "POST /api/v1/undo/records/{topic}", name: "trimmed", bodies: one(`{"settings":{"retention.ms":"-1"}}`, `{"settings":`+settings+`}`)},
		{pattern: "DELETE /api/v1/topics/{topic}", query: confirm},
		{pattern: "GET /api/v1/undo", stranger: 200},
		{pattern: "POST /api/v1/undo/topics/{topic}", name: "deleted", bodies: one(`{"as":"back","accept_loss":true}`, `{"as":`+long+`}`)},
		{pattern: "POST /api/v1/undo/drop/{topic}", name: "dropped", bodies: one(`{}`, `{"topic_id":`+long+`}`)},
	}
}

const plannedOffset = `{"topic":"private","partition":@,"committed":"-1","offset":"0"}`
