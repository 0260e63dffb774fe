package config

import (
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/firnlog/firn/broker/auth/login"
)

const plainModule = "org.apache.kafka.common.security.plain.PlainLoginModule required "

func withSASL(more ...string) Sources {
	return Sources{Set: slices.Concat([]string{
		"listeners=A://:9092", "listener.security.protocol.map=A:SASL_PLAINTEXT,C:PLAINTEXT", "inter.broker.listener.name=A",
	}, more)}
}

func TestEverySettingOfSASLReachesItsListener(t *testing.T) {
	const oauth = "listener.name.a.oauthbearer.sasl."
	cfg := load(t, withSASL(
		"sasl.enabled.mechanisms=SCRAM-SHA-256", "listener.name.a.sasl.enabled.mechanisms=PLAIN,OAUTHBEARER",
		"listener.name.a.plain.sasl.jaas.config="+plainModule+`username="n" password="p" user_n="p" user_a="b";`,
		"sasl.mechanism.inter.broker.protocol=PLAIN", "sasl.server.max.receive.size=2000",
		"connection.failed.authentication.delay.ms=7", "connections.max.reauth.ms=1000",
		"listener.name.a.plain.connections.max.reauth.ms=2000",
		oauth+"jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;",
		oauth+"server.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
		oauth+"login.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
		oauth+"oauthbearer.jwks.endpoint.url=http://issuer.invalid", "sasl.oauthbearer.jwks.endpoint.refresh.ms=60000",
		"sasl.oauthbearer.jwks.endpoint.retry.backoff.ms=3000", "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms=4000",
		"sasl.oauthbearer.expected.audience=x,y", "sasl.oauthbearer.expected.issuer=us",
		"sasl.oauthbearer.clock.skew.seconds=5", "sasl.oauthbearer.sub.claim.name=name"))
	want := login.Config{
		Mechanisms: []string{"PLAIN", "OAUTHBEARER"}, Passwords: map[string]login.Secret{"n": "p", "a": "b"},
		MaxSession:    map[string]time.Duration{"PLAIN": 2 * time.Second, "OAUTHBEARER": time.Second},
		MaxFrameBytes: 2000, FailureDelay: 7 * time.Millisecond, Node: &login.Client{Mechanism: "PLAIN", User: "n", Password: "p"},
		Tokens: &login.TokenConfig{
			KeySet: &url.URL{Scheme: "http", Host: "issuer.invalid"}, Refresh: time.Minute, Backoff: 3 * time.Second,
			MaxBackoff: 4 * time.Second, Audiences: []string{"x", "y"}, Issuer: "us", ClockSkew: 5 * time.Second, SubjectClaim: "name",
		},
	}
	if diff := cmp.Diff(want, cfg.SASL.Listeners["A"], cmpopts.IgnoreFields(login.TokenConfig{}, "TLS")); diff != "" {
		t.Error(diff)
	}
	if said := noticesOf(cfg); !strings.Contains(said, "PLAIN without TLS") || !strings.Contains(said, "use https") ||
		strings.Contains(said, "no authentication") {
		t.Error(said)
	}
	if said := noticesOf(set(t, "sasl.enabled.mechanisms=PLAIN")); !strings.Contains(said, "no listener uses SASL") {
		t.Error(said)
	}
	cfg.Listeners[0].Name = "B"
	if cfg.Validate() == nil {
		t.Error("a listener with SASL and no mechanisms is taken")
	}
}

func TestLoginsThatWouldNotBeCheckedRefuseTheStart(t *testing.T) {
	const plain, oauth, scram = "sasl.enabled.mechanisms=PLAIN", "sasl.enabled.mechanisms=OAUTHBEARER", "sasl.enabled.mechanisms=SCRAM-SHA-512"
	cluster := []string{scram, "process.roles=broker", "controller.quorum.voters=2@n2:9093", "controller.listener.names=C"}
	for want, settings := range map[string][]string{
		"not support Kerberos":                      nil,
		"jwks.endpoint.url: ":                       {oauth},
		"expected.audience: ":                       {oauth},
		"expected.issuer: ":                         {oauth},
		"implements only Kafka's built-in handlers": {scram, "sasl.server.callback.handler.class=org.example.Handler"},
		"Kafka's own login modules":                 {plain, `sasl.jaas.config=org.example.Module required user_a="secret";`},
		"set listener.name.a.plain.sasl.":           {plain, "sasl.jaas.config=" + plainModule + `password="secret";`},
		"closing ;":                                 {plain, "sasl.jaas.config=" + plainModule + `user_a="secret"`},
		"nodes authenticate to each other":          cluster,
		"no credentials to authenticate":            append(cluster, "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512"),
	} {
		if _, err := Load(withSASL(settings...)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%v, want %q", err, want)
		}
	}
	load(t, withSASL(oauth, "sasl.oauthbearer.jwks.endpoint.url=file:keys.json", "sasl.oauthbearer.allow.unverified.audience=true",
		"sasl.oauthbearer.allow.unverified.issuer=true"))
}
