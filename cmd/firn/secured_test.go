package main

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	node "github.com/firnlog/firn"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

// secured is a node with ACLs and a listener of each protocol. The files of its clients lie in the working directory.
type secured struct{ saslTLS, mutualTLS, sasl, plain, http string }

func writeFile(name string, lines ...string) {
	certtest.Write(".", name, []byte(strings.Join(lines, "\n")))
}

// expect runs a command line, and returns what it prints, with single spaces. That must hold some words.
func expect(t *testing.T, status int, line string, words ...string) string {
	t.Helper()
	got := firn(t, "word\r\n", strings.Fields(line)...)
	printed := strings.Join(strings.Fields(got.out+" "+got.err), " ")
	if got.status != status || slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(printed, w) }) {
		t.Errorf("firn %s: status %d, %q; want %d, %q", line, got.status, printed, status, words)
	}
	return printed
}

// writeKeys writes certificates, a key set and a token of admin.
func writeKeys() {
	ca := certtest.NewCA("ca")
	admin := ca.Issue("admin")
	for name, content := range map[string][]byte{
		"ca.pem": ca.PEM(), "ca.jks": ca.JKS("changeit"), "node.pem": ca.Issue("node", "127.0.0.1").PEM(),
		"admin.crt": admin.CertPEM(), "admin.key": admin.KeyPEM(), "admin.p12": admin.PKCS12("word"),
		"other.pem": certtest.NewCA("other").PEM(),
	} {
		certtest.Write(".", name, content)
	}
	public, private, _ := ed25519.GenerateKey(nil)
	encode, now := base64.RawURLEncoding.EncodeToString, time.Now().Unix()
	writeFile("keys.json", fmt.Sprintf(`{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"k","x":%q}]}`, encode(public)))
	claims := encode([]byte(`{"alg":"EdDSA","kid":"k"}`)) + "." +
		encode(fmt.Appendf(nil, `{"sub":"admin","iss":"us","aud":"firn","iat":%d,"exp":%d}`, now, now+3600))
	writeFile("token", claims+"."+encode(ed25519.Sign(private, []byte(claims))))
	writeFile("bad-token", claims+"."+encode(ed25519.Sign(private, nil)))
}

func startSecured(t *testing.T, settings ...string) secured {
	dir := t.TempDir()
	t.Chdir(dir)
	writeKeys()
	expect(t, 0, "user add admin --data-dir data")
	expect(t, 0, "user add gone --data-dir data")
	expect(t, 0, "user delete gone --data-dir data")
	running := runNode(t, node.Sources{DataDir: "data", Set: append([]string{
		"listeners=SASL_SSL://127.0.0.1:0,SSL://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:0",
		"firn.http.listener=127.0.0.1:0", "firn.http.security.listener=sasl_ssl",
		"ssl.keystore.location=node.pem", "ssl.truststore.location=ca.pem", "listener.name.ssl.ssl.client.auth=required",
		"sasl.enabled.mechanisms=SCRAM-SHA-512", "connection.failed.authentication.delay.ms=0",
		"listener.name.sasl_ssl.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
		`listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="plain";`,
		"sasl.oauthbearer.jwks.endpoint.url=file://" + dir + "/keys.json", "sasl.oauthbearer.expected.issuer=us",
		"sasl.oauthbearer.expected.audience=firn", "super.users=User:admin;User:CN=admin",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
	}, settings...)})
	addresses := running.Addrs()
	s := secured{addresses[0], addresses[1], addresses[2], addresses[3], running.HTTPAddr()}
	s.properties("admin")
	t.Setenv("FIRN_COMMAND_CONFIG", "admin")
	return s
}

// properties writes those of admin, with some changed, and returns the flag for them.
func (s secured) properties(name string, changed ...string) string {
	writeFile(name, append([]string{
		"bootstrap.servers=" + s.saslTLS, "http.url=" + s.http, "security.protocol=SASL_SSL", "ssl.truststore.location=ca.pem",
		"sasl.mechanism=SCRAM-SHA-256", "sasl.username=admin", "sasl.password=word",
	}, changed...)...)
	return " --command-config " + name
}

// A command that is refused for its password has read the file, spoken TLS and tried the login.
func (s secured) everyCommandLogsIn(t *testing.T) {
	connectToNoCluster := []string{
		"serve", "config", "dev", "demo", "restore", "version", "cluster recover", "tier copy", "log dump", "log verify",
		"security principal", "kubernetes-rack", "export-worker", "tier adopt",
		"profile create", "profile alter", "profile list", "profile describe", "profile use", "profile delete",
	}
	arguments := map[string]string{ // where none, or one name, will not do
		"topic alter": "x -c a=b", "group seek": "g --to start", "group offset-delete": "g x",
		"txn abort": "id", "export run": "plan.json --split 0",
		"export plan": "x --to out", "import": "x rows.csv",
		"cluster add-voter": "2@127.0.0.1:9093", "cluster remove-voter": "2",
		"schema get": "s", "schema add": "s -", "schema check": "s -",
		"link check": "x", "link create": "x --from " + s.plain, "link users": "x --dump dump",
		"broker drain": "2", "broker unregister": "2", "broker log-level": "1",
		"replay": "x --to y", "topic trim": "x --before 1",
		"acl add": "u --producer --topic x", "acl remove": "u --all", "acl check": "u --producer --topic x",
		"quota set": "--user u producer_byte_rate=1", "quota delete": "--user u", "produce": "x", "consume": "x",
	}
	expect(t, 0, "topic create completed")
	expect(t, 0, "bench produce completed -n 10 --warm-up 0s") // a warm-up would write more on a faster machine
	writeFile("plan.json", firn(t, "", "export", "plan", "completed", "--to", "planned").out)
	writeFile("rows.csv", "a,b", "1,2")
	writeFile("dump", `| offset: 0 payload: {"type":"USER_SCRAM_CREDENTIAL_RECORD"}`)
	wrong := s.properties("wrong", "sasl.password=wrong")
	leaves(rootCommand(), func(cmd *cobra.Command) {
		name := strings.TrimPrefix(cmd.CommandPath(), "firn ")
		if slices.Contains(connectToNoCluster, name) || name == "healthcheck" || name == "export commit" { // below
			return
		}
		args, listed := arguments[name]
		if !listed && cmd.ValidateArgs(nil) != nil {
			args = "x"
		}
		expect(t, cli.ExitDenied, name+" "+args+wrong, "check the name and the password")
	})
	expect(t, cli.ExitDenied, "consume x --from-bucket"+wrong, "check the name and the password")
	expect(t, cli.ExitDenied, "export x --to out"+wrong, "check the name and the password")
	expect(t, 0, "import imported rows.csv --create")
	expect(t, 0, "export run plan.json --split 0")
	expect(t, 0, "export commit plan.json --command-config admin")
	expect(t, 0, "healthcheck"+wrong, "ready")
	expect(t, 0, "cluster health"+s.properties("found", "http.url="), "The cluster is healthy")
	expect(t, 0, "healthcheck --http "+s.http+" --command-config "+os.DevNull, "ready")
	t.Setenv("FIRN_COMMAND_CONFIG", "wrong")
	expect(t, 0, "__complete topic describe --command-config admin c", "completed")
	t.Setenv("FIRN_CLIENT_SASL_PASSWORD", "word")
	expect(t, 0, "topic list", "completed")
}

func (s secured) logins(t *testing.T) {
	for _, changed := range []string{
		"sasl.mechanism=SCRAM-SHA-512 ssl.truststore.location=ca.jks ssl.truststore.password=changeit",
		"sasl.mechanism=PLAIN sasl.password=plain ssl.truststore.location= ssl.ca.location=ca.pem",
		"sasl.mechanism=OAUTHBEARER sasl.oauthbearer.token.endpoint.url=file:token",
	} {
		flag := s.properties("client", strings.Fields(changed)...)
		expect(t, 0, "user list"+flag, "admin")
		expect(t, 0, "tier pins"+flag)
	}
	for changed, broker := range map[string]string{
		"security.protocol=SSL ssl.keystore.location=admin.p12 ssl.keystore.password=word":    s.mutualTLS,
		"security.protocol=SSL ssl.certificate.location=admin.crt ssl.key.location=admin.key": s.mutualTLS,
		"security.protocol=SASL_PLAINTEXT sasl.mechanism=SCRAM-SHA-512":                       s.sasl,
		"ssl.endpoint.identification.algorithm=":                                              byName(s.saslTLS),
	} {
		expect(t, 0, "user list -b "+broker+s.properties("client", strings.Fields(changed)...), "admin")
	}
}

func byName(address string) string { return strings.Replace(address, "127.0.0.1", "localhost", 1) }

func (s secured) rejections(t *testing.T) {
	const list, token = "topic list -b ", "sasl.mechanism=OAUTHBEARER sasl.oauthbearer.token.endpoint.url=file:"
	for _, test := range []struct {
		line, changed string
		status        int
		want          string
	}{
		{list + s.saslTLS, "security.protocol=PLAINTEXT", 1, "security.protocol=SSL or SASL_SSL"},
		{list + s.saslTLS, "security.protocol=SSL", 1, "SASL_SSL"},
		{list + s.sasl, "security.protocol=PLAINTEXT", 1, "SASL_PLAINTEXT"},
		{list + s.plain, "", 1, "does not seem to use TLS"},
		{list + s.plain, "security.protocol=SASL_PLAINTEXT", 1, "does not use SASL on this port"},
		{list + s.mutualTLS, "security.protocol=SSL", 1, "ssl.keystore.location"},
		{list + s.saslTLS, "ssl.truststore.location=other.pem", 1, "set ssl.truststore.location to the certificate of its CA"},
		{list + byName(s.saslTLS), "", 1, "connect with a host name from its certificate"},
		{list + s.sasl, "security.protocol=SASL_PLAINTEXT", 4, "does not support SCRAM-SHA-256"},
		{list + s.saslTLS, token + "bad-token", 4, "rejected the token"},
		{list + s.saslTLS, token + "missing", 1, "no token from"},
		{"tier pins", "security.protocol=PLAINTEXT", 1, "use --http https://"},
		{"tier pins", "security.protocol=SSL", 4, "pass your credentials with --command-config FILE"},
		{"tier pins", token + "bad-token", 4, "check the token's issuer"},
		{"healthcheck", "ssl.truststore.location=other.pem", 1, "set ssl.truststore.location to the certificate of its CA"},
	} {
		expect(t, test.status, test.line+s.properties("client", strings.Fields(test.changed)...), test.want)
	}
}

func (s secured) users(t *testing.T) {
	const password = `a, b="ü" $'%`
	writeFile("password", "\ufeff"+password+"\r\n")
	carol := s.properties("carol", "sasl.username=carol", "sasl.password="+password)
	expect(t, 0, "user add carol --password-file password --iterations 5000")
	expect(t, 0, "user list", "admin SCRAM-SHA-512 4096 carol SCRAM-SHA-256 5000 carol SCRAM-SHA-512 5000")
	expect(t, cli.ExitDenied, "user add dave"+carol, "--cluster")
	expect(t, cli.ExitFailed, "user delete carol gone", `user "gone" has no such credential`)
	expect(t, 0, "topic list"+carol)
	expect(t, 0, "user delete carol -f json", `"mechanism": "SCRAM-SHA-256"`)
	expect(t, cli.ExitDenied, "topic list"+carol, "failed to authenticate")
	expect(t, cli.ExitDenied, "tier pins"+carol, "authentication failed")
	expect(t, 0, "user add admin", "admin SCRAM-SHA-256 4096 admin SCRAM-SHA-512") // one's own password
	expect(t, cli.ExitUsage, "user add carol password")
	expect(t, cli.ExitFailed, "user add carol --password-file "+os.DevNull, "empty")
	expect(t, cli.ExitFailed, "user add carol --password-file ca.pem", "one line")
	expect(t, 0, "user list --data-dir data", "a node has already run in data")
}

func (s secured) deletedUser(t *testing.T) {
	for _, line := range []string{"user add erin", "acl add erin --operation read --topic news", "topic create news", "produce news"} {
		expect(t, 0, line)
	}
	args := strings.Fields("consume news -F" + s.properties("erin", "sasl.username=erin"))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	printed, out := io.Pipe()
	var said strings.Builder
	status := make(chan int, 1)
	go func() {
		defer out.Close()
		status <- run(ctx, args, streams{out: out, err: &said})
	}()
	if _, err := io.ReadFull(printed, make([]byte, len("word\n"))); err != nil {
		t.Error(err)
	}
	expect(t, 0, "user delete erin")
	if got := <-status; got != cli.ExitDenied {
		t.Errorf("status %d, %q", got, &said)
	}
	expect(t, 0, "acl remove erin --all")
}

func (s secured) acls(t *testing.T) {
	alice := s.properties("alice", "sasl.username=alice")
	expect(t, 0, "user add alice")
	expect(t, 0, "topic create shop.orders")
	for _, line := range []string{"produce", "consume", "topic describe", "tier ls"} {
		expect(t, cli.ExitDenied, line+" shop.orders"+alice, "firn acl add")
	}
	expect(t, 0, "acl add alice --producer --prefix --topic shop. --transactional-id tx", "User:alice TOPIC shop. PREFIXED ALLOW WRITE *")
	expect(t, 0, "produce shop.orders"+alice)
	expect(t, 0, "produce shop.orders --transactional-id tx1"+alice)
	expect(t, cli.ExitDenied, "produce shop.orders --transactional-id other"+alice, "--transactional-id ID")
	expect(t, cli.ExitDenied, "consume shop.orders"+alice, "--topic NAME")
	expect(t, 0, "acl add User:alice --consumer --topic shop.orders --group g")
	expect(t, 0, "consume shop.orders"+alice, "word")
	expect(t, 0, "consume shop.orders -g g -n 1"+alice, "word")
	expect(t, cli.ExitDenied, "consume shop.orders -g other -n 1"+alice, "--group NAME")
	expect(t, cli.ExitDenied, "replay shop.orders --to shop.rerun --create --pace-group other"+alice,
		"--pace-group needs the Describe permission on group other")
	expect(t, cli.ExitDenied, "topic describe shop.orders"+alice, "the DescribeConfigs permission", "PARTITION LEADER")
	expect(t, 0, "topic create shop.open -c retention.ms=7654321")
	expect(t, 0, "acl add alice --operation DescribeConfigs --topic shop.open")
	expect(t, cli.ExitDenied, "topic describe shop.orders shop.open"+alice, "topic shop.orders, id", "retention.ms 7654321")
	expect(t, 0, "group describe g"+alice, "shop.orders")
	expect(t, 0, "tier ls shop.orders"+alice)
	expect(t, cli.ExitDenied, "acl add alice --cluster --operation all"+alice, "--cluster")

	const write = " --operation Write --topic shop.orders"
	expect(t, 0, "acl check alice -f json"+write, `"resource_name": "shop.", "pattern": "PREFIXED"`)
	expect(t, 0, "acl check admin"+write, "super")
	expect(t, cli.ExitDenied, "acl check bob"+write, "User:bob may not WRITE")
	expect(t, cli.ExitDenied, "acl check alice --operation all --topic shop.orders", "DELETE TOPIC shop.orders no")
	expect(t, 0, "acl add * --deny --host 127.0.0.0/8"+write)
	expect(t, cli.ExitDenied, "acl check alice --host 127.0.0.1"+write, "DENY")
	expect(t, 0, "acl check alice --host 192.0.2.1"+write)
	expect(t, cli.ExitDenied, "produce shop.orders"+alice)
	if got := expect(t, 0, "acl list alice --topic shop.orders", "User:*", "PREFIXED"); strings.Contains(got, "GROUP") {
		t.Errorf("the list of a topic has other resources: %s", got)
	}
	expect(t, cli.ExitFailed, "acl remove *"+write, "no such ACL")
	expect(t, 0, "acl remove alice --all")
	expect(t, 0, "acl remove * --deny --host 127.0.0.0/8"+write)
	expect(t, 0, "acl list -f json", `"acls": []`)
	for line, want := range map[string]string{
		"add u --operation read": "missing resource", "add u --topic t": "missing operation", "add u --consumer --topic t": "requires --topic and --group",
		"add u --group g --operation write": "not an operation on a GROUP", "add u --producer --topic shop*": "--prefix",
		"add u --producer --topic t --host h": "IP address", "add user:u --producer --topic t": "User:NAME",
		"remove u --all --topic t": "omit it",
	} {
		expect(t, cli.ExitUsage, "acl "+line, want)
	}
}

func TestProduceSaysOnceThatItCannotCheckTheRetention(t *testing.T) {
	app := startSecured(t).properties("app", "sasl.username=app")
	expect(t, 0, "user add app")
	expect(t, 0, "topic create t -c retention.ms=1d")
	expect(t, 0, "acl add app --producer --topic t")
	dated := fmt.Sprintf(`{"value":"x","timestamp":%d}`, time.Now().Add(-2*time.Hour).UnixMilli())
	writeFile("dated", dated, dated)
	writeFile("undated", `{"value":"x"}`)
	for flags, want := range map[string]int{"dated" + app: 1, "dated --force" + app: 0, "undated" + app: 0, "dated": 0} {
		if printed := expect(t, 0, "produce t -f json -i "+flags); strings.Count(printed, "retention of topic t") != want {
			t.Errorf("-i %s prints %q, want %d notes", flags, printed, want)
		}
	}
}

func TestAQuotaForNobodyCanOnlyBeDeleted(t *testing.T) {
	broker, _ := startNode(t)
	client, err := kgo.NewClient(kgo.SeedBrokers(broker))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for _, name := range []string{"user:alice", "ali*"} {
		expect(t, cli.ExitUsage, "quota set producer_byte_rate=1m -b "+broker+" --user "+name, "is not a user name")
		if _, err := kadm.NewClient(client).AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &name}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1}},
		}}); err != nil {
			t.Fatal(err)
		}
		expect(t, 0, "quota delete -b "+broker+" --user "+name, name)
	}
}

func TestQuotasAreSetListedAndDeleted(t *testing.T) {
	startSecured(t)
	expect(t, 0, "quota set --user bob producer_byte_rate=1m request_percentage=12.5")
	expect(t, 0, "quota set --user bob --default client-id consumer_byte_rate=7")
	expect(t, 0, "quota set --ip 192.0.2.1 connection_creation_rate=3")
	expect(t, 0, "quota list", "ip=192.0.2.1 connection_creation_rate 3 user=bob producer_byte_rate 1048576")
	expect(t, 0, "quota delete --user bob producer_byte_rate")
	expect(t, 0, "quota delete --user bob", "VALUE user=bob request_percentage 12.5")
	expect(t, 0, "quota list --user bob -f json", `[ { "entity": { "client-id": null, "user": "bob" }, "key": "consumer_byte_rate", "value": 7 } ]`)
	expect(t, cli.ExitFailed, "quota delete --user bob", "no such quota")
	expect(t, cli.ExitFailed, "quota set --user bob connection_creation_rate=1", "INVALID_REQUEST")
	for line, want := range map[string]string{
		"producer_byte_rate=1": "missing entity", "--user u speed=1": "unknown quota", "--user u request_percentage=NaN": "above 0",
		"--user u --ip ::1 producer_byte_rate=1": "cannot be combined",
	} {
		expect(t, cli.ExitUsage, "quota set "+line, want)
	}
}

func TestAPasswordGoesOverPlainHTTPOnlyOnLoopbackOrIfAskedFor(t *testing.T) {
	_, http := startNode(t, "listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=PLAIN",
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="word";`,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin")
	for name, value := range map[string]string{
		"SECURITY_PROTOCOL": "SASL_PLAINTEXT", "SASL_MECHANISM": "PLAIN", "SASL_USERNAME": "admin", "SASL_PASSWORD": "word",
	} {
		t.Setenv("FIRN_CLIENT_"+name, value)
	}
	named := byName(http) // a name may resolve to another machine
	expect(t, cli.ExitDenied, "tier pins --http "+named, "use --http http://"+named)
	expect(t, 0, "tier pins --http http://"+named)
	expect(t, 0, "tier pins --http "+http)
	t.Setenv("FIRN_CLIENT_SECURITY_PROTOCOL", "SASL_SSL")
	expect(t, cli.ExitFailed, "tier pins --http "+http, "does not use TLS")
	expect(t, 0, "healthcheck --http "+http)
}

func TestPrincipalOfACertificateFollowsTheRules(t *testing.T) {
	t.Chdir(t.TempDir())
	writeKeys()
	expect(t, 0, "security principal admin.crt", "User:CN=admin")
	expect(t, 0, "security principal admin.p12 --password-file - --rules RULE:CN=(.*)/$1/U -f json", `"User:ADMIN"`)
	expect(t, cli.ExitFailed, "security principal admin.p12", "--password-file")
	expect(t, cli.ExitFailed, "security principal admin.crt --rules RULE:O=(.*)/$1/", "would reject")
}
