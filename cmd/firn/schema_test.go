package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
)

func writeSchemas() {
	order := func(more string) string {
		return `{"type":"record","name":"Order","fields":[{"name":"total","type":"Money"}` + more + `]}`
	}
	writeFile("money.avsc", "\ufeff"+`{"type":"record","name":"Money","fields":[{"name":"cents","type":"long"}]}`+"\r\n")
	writeFile("v1.avsc", order(""))
	writeFile("v2.avsc", order(`,{"name":"note","type":"string","default":"none"}`))
	writeFile("bad.avsc", order(`,{"name":"customer","type":"string"}`))
	writeFile("name.avsc", `["null","string"]`)
	writeFile("pay.proto", `syntax = "proto3"; message Refund {} message Payment { int64 cents = 1; }`)
	writeFile("event.json", `{"type":"object","required":["n"]}`)
}

func startRegistry(t *testing.T) shell {
	t.Chdir(t.TempDir())
	writeSchemas()
	broker, address := startNode(t, "firn.registry.listener=127.0.0.1:0", "group.initial.rebalance.delay.ms=0",
		"offsets.topic.num.partitions=1")
	t.Setenv("FIRN_BROKERS", broker)
	return shell{broker: broker, http: address}
}

func TestSchemaCommands(t *testing.T) {
	s := startRegistry(t)
	expect(t, 0, "schema list -f json", `"schemas": []`)
	expect(t, 0, "schema check shop/money money.avsc", "would be its first")
	expect(t, 1, "schema check orders-value v1.avsc", "Money")
	expect(t, 1, "schema add orders-value v1.avsc -r Money=shop/money", "reference Money", "firn schema list")
	expect(t, 0, "schema add shop/money money.avsc", "version 1 of shop/money, with id 1")
	const money = " -r Money=shop/money"
	expect(t, 0, "schema add orders-value v1.avsc"+money, "version 1")
	expect(t, 0, "schema check orders-value v2.avsc"+money, "is compatible")
	expect(t, 1, "schema check orders-value:1 bad.avsc -f json"+money, `"is_compatible": false`, "customer")
	expect(t, 1, "schema add orders-value bad.avsc"+money, "customer")
	expect(t, 0, "schema add orders-value v2.avsc"+money, "version 2")
	writeFile("saved", s.ok(t, "", "schema get orders-value:1"))
	expect(t, 0, "schema add orders-value saved"+money, "version 1")
	expect(t, 0, "schema get --id 3 -f json", `"subject": "shop/money"`, "note")
	expect(t, 0, "schema list", "orders-value 2 3 AVRO active shop/money 1 1 AVRO active")

	expect(t, 1, "schema delete shop/money", "refer")
	expect(t, 1, "schema delete orders-value --permanent", "without --permanent first")
	expect(t, cli.ExitUsage, "schema delete orders-value:", "SUBJECT:VERSION")
	expect(t, 0, "schema delete orders-value:latest", "1 version of orders-value: 2")
	expect(t, 0, "schema list orders-value --deleted", "1 2 AVRO active orders-value 2 3 AVRO deleted")
	expect(t, 0, "schema delete orders-value")
	expect(t, 0, "schema list --deleted --prefix ord", "orders-value 2 3 AVRO deleted")
	expect(t, 0, "schema delete orders-value --permanent", "Permanently deleted 2 versions")
	expect(t, 1, "schema get --id 3", "not found")
}

func TestSchemaCommandsWithAnotherRegistry(t *testing.T) {
	t.Chdir(t.TempDir())
	writeSchemas()
	broker, address := startNode(t)
	expect(t, 1, "schema list -b "+broker, "firn.registry.listener")
	expect(t, 1, "schema list --registry "+address, "check the URL")
	other := srfake.New()
	defer other.Close()
	t.Setenv("FIRN_CLIENT_SCHEMA_REGISTRY_URL", closedPort(t)+","+other.URL())
	expect(t, 0, "schema add money money.avsc", "version 1 of money")
	expect(t, 0, "schema check money money.avsc", "is compatible")
	expect(t, 0, "schema list", "money 1 1 AVRO")
	expect(t, 0, "schema get money", "cents")
	expect(t, 0, "schema delete money", "1 version")
}

func TestSchemasInProduceAndConsume(t *testing.T) {
	s := startRegistry(t)
	for _, line := range []string{"money money.avsc", "order v1.avsc -r Money=money", "order v2.avsc -r Money=money",
		"name name.avsc", "pay pay.proto", "event event.json"} {
		expect(t, 0, "schema add "+line)
	}
	expect(t, 0, "topic create t raw decoded moved")
	s.ok(t, "a={\"total\":{\"cents\":5}}\nnull=\n", "produce t -K = -Z --schema order:1 --key-schema name")
	s.ok(t, `{"total":{"cents":6}}`, "produce t -k b --schema order --schema-in-header")
	s.ok(t, `{"cents":9007199254740993}`, "produce t --schema pay --message Payment")
	s.ok(t, `{"value":{"n":"<"}}`, "produce t -f json --schema event")
	s.ok(t, "plain", "produce t")
	const want = `"a"={"total":{"cents":5}} null=NULL b={"total":{"cents":6},"note":"none"} ` +
		`NULL={"cents":"9007199254740993"} NULL={"n":"<"} NULL=plain`
	expect(t, 0, "consume t --decode -K = -Z", want)
	expect(t, 0, "consume t --decode --filter-value none -f <%o>", "<2>")
	expect(t, 0, "consume t -n 1", "\x00\x00\x00\x00\x02", "add --decode")

	const stored = ` -Z -f %k{hex},%v{hex},%h{%k=%v{hex}}\n`
	for topic, flag := range map[string]string{"raw": "", "decoded": "--decode"} {
		s.ok(t, s.ok(t, "", "consume t -f json "+flag), "produce -f json "+topic)
		if got, want := s.ok(t, "", "consume "+topic+stored), s.ok(t, "", "consume t"+stored); got != want {
			t.Errorf("the %s copy is\n%swant\n%s", topic, got, want)
		}
	}
	s.ok(t, s.ok(t, "", "consume t -o 2:3 -f json --decode"), "produce moved -f json --schema order")
	expect(t, 0, "consume moved --decode -f json", `"headers":[]`, `"value_schema":{"id":3}`)

	expect(t, 1, "produce t --schema order", "record 1: the value does not match")
	writeFile("indented", "\ufeff{", `"cents": 1`, "}")
	expect(t, 1, "produce moved --schema money -i indented", "one line")
	expect(t, 0, "produce moved --schema money -i indented -f raw")
	expect(t, 1, "produce t --schema missing", "firn schema add")
	expect(t, 1, "produce t --schema pay --message Order", "Refund, Payment")
	expect(t, cli.ExitUsage, "produce t --schema=", "SUBJECT")
	expect(t, cli.ExitUsage, "produce t --message Payment", "requires --schema")

	// A group commits nothing that it could not decode because of the registry.
	expect(t, 1, "consume t -g g --registry "+closedPort(t), "offset 0", "unavailable")
	expect(t, 0, "consume t -g g --decode -K = -Z", want)
	s.ok(t, "\x00\x00\x00\x00\x63unknown\nlast\n", "produce t")
	expect(t, 1, "consume t --decode", "unknown last", "offset 6: schema 99", "failed to decode 1 ")
}

func TestSchemaRegistryLogins(t *testing.T) {
	s := startSecured(t, "firn.registry.listener=127.0.0.1:0")
	writeSchemas()
	expect(t, 0, "schema add money money.avsc")
	expect(t, 0, "schema list"+s.properties("token.properties", "sasl.mechanism=OAUTHBEARER",
		"sasl.oauthbearer.token.endpoint.url=file:token"), "money")
	expect(t, cli.ExitDenied, "schema list"+s.properties("wrong", "basic.auth.user.info=admin:wrong"), "basic.auth.user.info")

	// Nothing authenticates an address that was discovered without TLS.
	plain := []string{"bootstrap.servers=" + s.sasl, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-512"}
	expect(t, 1, "schema list"+s.properties("plain", plain...), "set schema.registry.ssl.truststore.location")
	plain = append(plain, "schema.registry.ssl.truststore.location=ca.pem")
	expect(t, cli.ExitDenied, "schema list"+s.properties("plain", plain...), "SASL_INHERIT")
	const inherit = "basic.auth.credentials.source=SASL_INHERIT"
	expect(t, 0, "schema list"+s.properties("plain", append(plain, inherit)...), "money")

	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"schema":"got <%s>"}`, r.Header.Get("Authorization"))
	}))
	defer other.Close()
	get := "schema get s --registry " + other.URL
	expect(t, 0, get+s.properties("other", inherit), "got <>")
	expect(t, 0, get+s.properties("other", "schema.registry.basic.auth.user.info=a:b"), "got <Basic YTpi>")
	expect(t, 0, strings.Replace(get, "//", "//a:b@", 1), "got <Basic YTpi>")
	expect(t, 0, get+s.properties("other", "bearer.auth.token=t"), "got <Bearer t>")

	broken := s.properties("broken", "schema.registry.ssl.truststore.location=missing")
	expect(t, cli.ExitUsage, "schema list"+broken, "missing")
	expect(t, 0, "topic list"+broken)
}

func TestABucketReadResumesAtTheRecordWhoseSchemaWasUnavailable(t *testing.T) {
	s := startRegistry(t)
	expect(t, 0, "schema add money money.avsc")
	expect(t, 0, "topic create t -c remote.storage.enable=true")
	s.ok(t, "plain", "produce t")
	s.ok(t, `{"cents":1}`, "produce t --schema money")
	server := cli.HTTPFlag{Address: s.http}
	if err := server.Post(t.Context(), view.PathHistory+"/t/seal", &view.Done{}); err != nil {
		t.Fatal(err)
	}
	waitRemote(t, s.http, "t", 2)
	const consume = "consume t --from-bucket --resume position --decode"
	first := firn(t, "", s.args(consume+" --registry "+closedPort(t))...)
	if second := s.ok(t, "", consume); first.status != 1 || first.out != "plain\n" || second != `{"cents":1}`+"\n" {
		t.Errorf("%+v, then %q", first, second)
	}
}

// These are the steps of docs/guides/schema-registry.md.
func TestSchemasMoveToAnotherClusterWithTheirIDs(t *testing.T) {
	old := startRegistry(t)
	for _, line := range []string{"add gone name.avsc", "delete gone", "delete gone --permanent", "add money money.avsc"} {
		expect(t, 0, "schema "+line)
	}
	copied := old.ok(t, "", "consume _schemas -f json")
	s := startRegistry(t)
	expect(t, 0, "topic create _schemas -p 1 -c cleanup.policy=compact")
	s.ok(t, copied, "produce _schemas -f json")
	expect(t, 0, "schema list --deleted", "STATUS money 1 2 AVRO active")
	expect(t, 0, "schema add pay pay.proto", "with id 3")
	if got := firn(t, copied, s.args("produce _schemas -f json")...); got.status == 0 {
		t.Error("a client can still write to the topic")
	}
	expect(t, 0, "topic alter _schemas -c firn.registry.managed=false")
	s.ok(t, copied, "produce _schemas -f json")
}

func TestAnExportRemembersARegistryFromTheClientProperties(t *testing.T) {
	s := startRegistry(t)
	other := srfake.New()
	defer other.Close()
	writeFile("other", "schema.registry.url="+other.URL())
	writeFile("long.avsc", `"long"`)
	const named = " --command-config other"
	expect(t, 0, "schema add unrelated long.avsc", "with id 1")
	expect(t, 0, "schema add t-value money.avsc"+named, "with id 1")
	expect(t, 0, "topic create t")
	s.ok(t, `{"cents":1}`, "produce t --schema t-value"+named)
	expect(t, 0, "export t --to raw"+named)
	expect(t, 0, "export t --to out --schema registry"+named)
	s.ok(t, `{"cents":2}`, "produce t --schema t-value"+named)
	expect(t, 1, "export t --to out", "add --registry URL")
	expect(t, 0, "export t --to out"+named)
}
