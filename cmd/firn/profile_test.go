package main

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// operator runs command lines with a directory of profiles.
type operator struct{ dir string }

func newOperator(t *testing.T) operator {
	for _, variable := range []string{"FIRN_PROFILE", "FIRN_BROKERS", "KAFKA_BROKERS", "FIRN_COMMAND_CONFIG"} {
		t.Setenv(variable, "")
	}
	return operator{filepath.Join(t.TempDir(), "profiles")}
}

// expect is like the function of that name. Words that start with ! must not be printed.
func (o operator) expect(t *testing.T, status int, line string, words ...string) {
	t.Helper()
	var out bytes.Buffer
	ctx := cli.WithProfiles(t.Context(), cli.Profiles{Dir: o.dir})
	got := run(ctx, strings.Fields(line), streams{in: strings.NewReader("word\r\n"), out: &out, err: &out})
	printed := strings.Join(strings.Fields(out.String()), " ")
	if got != status {
		t.Errorf("firn %s: status %d, want %d: %s", line, got, status, printed)
	}
	for _, word := range words {
		if word, unwanted := strings.CutPrefix(word, "!"); strings.Contains(printed, word) == unwanted {
			t.Errorf("firn %s printed %q; %q is wanted: %t", line, printed, word, !unwanted)
		}
	}
}

func TestProfileCredentialsGoOnlyToItsOwnBrokers(t *testing.T) {
	s := startSecured(t)
	o := newOperator(t)
	o.expect(t, 0, "profile create prod --command-config admin")
	o.expect(t, 0, "profile create sasl -b "+s.sasl+" -c security.protocol=SASL_PLAINTEXT "+
		"-c sasl.mechanism=SCRAM-SHA-512 -c sasl.username=admin --password-file -")
	o.expect(t, 0, "profile describe prod", "ssl.truststore.location /", "/ca.pem") // the file had a relative path
	using := "firn: using profile prod (" + s.saslTLS + ")"
	o.expect(t, 0, "--profile prod topic create orders", using)
	o.expect(t, 0, "cluster health --profile prod", using, "healthy")
	o.expect(t, 0, "topic list --profile sasl -b "+s.sasl, "using profile sasl", "orders")
	o.expect(t, cli.ExitUsage, "topic delete orders --profile prd", `unknown profile "prd": use one of prod, sasl`)
	o.expect(t, cli.ExitUsage, "topic delete orders --profile=", "--profile is empty")
	o.expect(t, 0, "topic list --profile sasl --command-config admin", "not using profile sasl", "orders")
	o.expect(t, cli.ExitFailed, "topic list --profile prod --command-config "+os.DevNull, s.saslTLS, "!orders")
	o.expect(t, cli.ExitFailed, "healthcheck --profile sasl", "the profile has no http.url")

	// This listener would accept the credentials of prod.
	o.expect(t, cli.ExitFailed, "topic list --profile prod -b "+byName(s.saslTLS), "not using profile prod", "!orders")
	o.expect(t, 0, "profile use prod")
	o.expect(t, 0, "topic list", using, "orders")
	o.expect(t, 0, "topic list -b "+s.plain, "!profile", "!orders")
	o.expect(t, 0, "topic list -b "+s.saslTLS+","+s.plain+" --profile none", "!profile", "!orders")
	for _, variable := range []string{"FIRN_BROKERS", "KAFKA_BROKERS", "FIRN_CLIENT_BOOTSTRAP_SERVERS"} {
		t.Run(variable, func(t *testing.T) {
			t.Setenv(variable, s.plain)
			o.expect(t, 0, "topic list", "not using profile prod", variable+" takes precedence", "!orders")
			o.expect(t, 0, "topic list --profile prod", "not using profile prod", variable+" takes precedence", "!orders")
			t.Setenv(variable, byName(s.saslTLS))
			o.expect(t, cli.ExitFailed, "topic list --profile prod", "not using profile prod", "!orders")
		})
	}
	t.Setenv("FIRN_PROFILE", "sasl")
	o.expect(t, 0, "topic list", "using profile sasl")
	o.expect(t, 0, "topic list --profile prod", using)
	t.Setenv("FIRN_CLIENT_SASL_PASSWORD", "wrong")
	o.expect(t, cli.ExitDenied, "topic list", "check the name and the password")
}

// rejectAll starts an HTTP server that records whether the last request had credentials, and returns its URL.
func rejectAll(t *testing.T, authorized *atomic.Bool) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		authorized.Store(r.Header.Get("Authorization") != "")
		http.Error(w, "{}", http.StatusForbidden)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

const plainLogin = " --password-file - -c security.protocol=SASL_PLAINTEXT -c sasl.mechanism=PLAIN -c sasl.username=u"

func TestProfileIsNotUsedInPlaceOfAnEmptyFlag(t *testing.T) {
	o := newOperator(t)
	o.expect(t, 0, "profile create prod -b "+closedPort(t))
	o.expect(t, 0, "profile use prod")
	o.expect(t, cli.ExitUsage, "topic delete orders --brokers=", "--brokers is empty", "!using profile")
	o.expect(t, cli.ExitUsage, "topic delete orders --command-config=", "--command-config is empty", "!using profile")
	o.expect(t, cli.ExitUsage, "schema list --registry=", "--registry is empty", "!using profile")
}

func TestProfileGivesTheAddressesThatAFileOrAVariableLacks(t *testing.T) {
	var authorized atomic.Bool
	o, broker, own := newOperator(t), closedPort(t), rejectAll(t, &authorized)
	t.Setenv("FIRN_CLIENT_BOOTSTRAP_SERVERS", "")
	o.expect(t, 0, "profile create prod -b "+broker+" --http "+own+" --registry "+own+" -c basic.auth.user.info=u:p"+
		plainLogin)
	o.expect(t, 0, "profile use prod")
	seeds := func(args ...string) string { // does not connect, so that a failure cannot reach the default address
		cmd := &cobra.Command{}
		cmd.SetContext(cli.WithProfiles(t.Context(), cli.Profiles{Dir: o.dir}))
		brokers := cli.AddBrokerFlag(cmd)
		err := cmd.ParseFlags(args)
		found, failure := brokers.Seeds()
		if err != nil || failure != nil {
			t.Fatal(err, failure)
		}
		return strings.Join(found, ",")
	}
	if bare, file := seeds(), seeds("--command-config", os.DevNull); bare != broker || file != broker {
		t.Fatalf("the brokers are %s, and with a file %s, want %s", bare, file, broker)
	}
	for line, status := range map[string]int{"cluster health": cli.ExitFailed, "schema list": cli.ExitDenied} {
		authorized.Store(true)
		o.expect(t, status, line+" --command-config "+os.DevNull, "only the addresses of profile prod ("+broker+")")
		if authorized.Load() {
			t.Errorf("firn %s did not reach the profile's address, or used its credentials", line)
		}
	}
	o.expect(t, cli.ExitFailed, "cluster health --http "+closedPort(t)+" --command-config "+os.DevNull, "!profile prod")
}

func TestProfileSecretsAreNotSentInPlaintextOrToAnotherIssuer(t *testing.T) {
	var authorized atomic.Bool
	o, broker, server := newOperator(t), closedPort(t), rejectAll(t, &authorized)
	address := strings.TrimPrefix(server, "http://")
	check := func(status int, line string, want bool) {
		t.Helper()
		authorized.Store(false)
		o.expect(t, status, line)
		if authorized.Load() != want {
			t.Errorf("firn %s: credentials were sent: %t", line, !want)
		}
	}
	o.expect(t, 0, "profile create tls -b "+broker+" --http https://"+address+" --registry https://"+address+
		" -c basic.auth.user.info=u:p"+plainLogin)
	check(cli.ExitDenied, "schema list --profile tls --registry "+address, false)
	check(cli.ExitFailed, "cluster health --profile tls --http "+address, false)

	const oauth = " -c sasl.oauthbearer."
	o.expect(t, 0, "profile create oauth -b "+broker+" --http http://"+broker+" -c security.protocol=SASL_PLAINTEXT"+
		" -c sasl.mechanism=OAUTHBEARER"+oauth+"client.id=u"+oauth+"client.secret=p"+oauth+"token.endpoint.url=http://"+broker)
	t.Setenv("FIRN_CLIENT_SASL_OAUTHBEARER_TOKEN_ENDPOINT_URL", server)
	check(cli.ExitUsage, "cluster health --profile oauth", false)
	t.Setenv("FIRN_CLIENT_SASL_OAUTHBEARER_CLIENT_SECRET", "other")
	check(cli.ExitFailed, "cluster health --profile oauth", true)
}

func TestProfileLeavesTheCredentialsOfTheEnvironmentToAnotherURL(t *testing.T) {
	var authorized atomic.Bool
	o, other := newOperator(t), rejectAll(t, &authorized)
	o.expect(t, 0, "profile create prod -b "+closedPort(t))
	o.expect(t, 0, "profile use prod")
	for name, value := range map[string]string{
		"SECURITY_PROTOCOL": "SASL_PLAINTEXT", "SASL_MECHANISM": "PLAIN", "SASL_USERNAME": "u", "SASL_PASSWORD": "p",
	} {
		t.Setenv("FIRN_CLIENT_"+name, value)
	}
	o.expect(t, cli.ExitFailed, "cluster health --http "+other)
	if !authorized.Load() {
		t.Error("the credentials were not sent")
	}
}

func TestProfileCredentialsGoOnlyToItsOwnURLs(t *testing.T) {
	var authorized atomic.Bool
	o, own, other := newOperator(t), rejectAll(t, &authorized), rejectAll(t, &authorized)
	o.expect(t, 0, "profile create prod -b "+closedPort(t)+" --http "+own+" --registry "+own+" --password-file - "+
		"-c security.protocol=SASL_PLAINTEXT -c sasl.mechanism=PLAIN -c sasl.username=u -c basic.auth.user.info=u:p")
	for _, test := range []struct {
		line, variable string
		status         int
	}{
		{"cluster health --http ", "FIRN_CLIENT_HTTP_URL", cli.ExitFailed},
		{"schema list --registry ", "FIRN_CLIENT_SCHEMA_REGISTRY_URL", cli.ExitDenied},
	} {
		t.Run(test.variable, func(t *testing.T) {
			check := func(line string, want bool, note string) {
				authorized.Store(!want)
				o.expect(t, test.status, line+" --profile prod", note)
				if authorized.Load() != want {
					t.Errorf("firn %s: credentials were sent: %t", line, !want)
				}
			}
			bare, _, _ := strings.Cut(test.line, " --")
			check(bare, true, "using profile prod")
			check(test.line+own, true, "using profile prod")
			check(test.line+other, false, "none of the profile's")
			t.Setenv(test.variable, other)
			check(bare, false, "none of the profile's")
		})
	}
}

func TestProfileFilesArePrivateAndNoSecretIsPrinted(t *testing.T) {
	o, broker := newOperator(t), closedPort(t)
	t.Chdir(t.TempDir())
	o.expect(t, 0, "profile list", "PROFILE")
	writeFile("client", "\ufeffsecurity.protocol=SASL_PLAINTEXT\r", "sasl.mechanism=PLAIN\r", "acks=all", "hunter2",
		`sasl.jaas.config=a.PlainLoginModule required username="u" password="hunter2";`, `sasl.pasword=hunter2\\\n`,
		"schema.registry.url=http://u:hunter2@registry", "sasl.oauthbearer.token.endpoint.url=https://i/?k=hunter2")
	o.expect(t, 0, "profile create prod --command-config client -b "+broker)
	for _, line := range []string{"describe prod", "describe prod -f json", "list", "list -f json"} {
		o.expect(t, 0, "profile "+line, broker, "SASL_PLAINTEXT", "!hunter2", "!acks")
	}
	o.expect(t, cli.ExitFailed, "profile create prod -b "+broker, "already exists")
	o.expect(t, cli.ExitFailed, "profile create empty", "needs its brokers")
	o.expect(t, cli.ExitFailed, "profile create ../up -b "+broker, "a profile's name")
	o.expect(t, cli.ExitFailed, "profile create url -b u:hunter2@host", "!hunter2")
	o.expect(t, cli.ExitUsage, "profile alter prod -c hunter2", "not KEY=VALUE", "!hunter2")
	o.expect(t, cli.ExitUsage, "profile alter prod --delete sasl.password=hunter2", "!hunter2")
	o.expect(t, cli.ExitFailed, "profile alter prod --delete sasl.jaas.config", "not saved", "requires a user name")
	o.expect(t, 0, "profile alter prod -c client.id=ops")
	written, file, err := cli.Profiles{Dir: o.dir}.Read("prod")
	if err != nil || written["sasl.pasword"] != `hunter2\` || written["client.id"] != "ops" {
		t.Fatalf("the profile is %q, %v", written, err)
	}
	if entries, _ := os.ReadDir(o.dir); len(entries) != 1 {
		t.Errorf("rejected profiles left files: %v", entries)
	}
	o.expect(t, 0, "profile use prod")
	o.expect(t, 0, "profile list", "prod yes")
	if err := os.Chmod(file, 0o640); err != nil {
		t.Fatal(err)
	}
	o.expect(t, cli.ExitUsage, "topic list", "chmod 600")
	o.expect(t, 0, "profile delete prod", "no profile by default")
	o.expect(t, cli.ExitFailed, "topic list -b "+broker, "connection refused", "!profile")
}

func TestProfilesAreIgnoredUnlessTheProgramEnablesThem(t *testing.T) {
	o, broker := newOperator(t), closedPort(t)
	t.Setenv("FIRN_PROFILE_DIR", o.dir)
	t.Setenv("FIRN_PROFILE", "misspelled")
	o.expect(t, cli.ExitUsage, "topic list -b "+broker, "unknown profile")
	expect(t, cli.ExitFailed, "topic list -b "+broker, "connection refused")
}
