//go:build integration

package clients

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/integration/launch"
	"github.com/firnlog/firn/integration/process"
	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

const (
	// password is that of all users. It has the characters that SCRAM's messages are made of.
	password = "a,b=c%d$e"
	// briefSession is the lifetime of a session on the listener BRIEF. A client may log in once a second.
	briefSession = 2500 * time.Millisecond

	withAuthorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
)

// secured is a node with an authorizer. Its first listener is the test's own, without TLS and with all rights.
type secured struct {
	*process.Node
	admin *kadm.Client
	// The addresses of its other listeners: one for client certificates, one for SASL, one with brief sessions.
	mutual, login, brief string
	// PEM files: the CA, its client "certified", and one of that name from another CA.
	ca, certified, uncertified string
	issuer                     *ecdsa.PrivateKey // of tokens
}

func serveSecured(t *testing.T) *secured {
	t.Helper()
	dir, ca, at := t.TempDir(), certtest.NewCA("ca"), freeAddresses(t, 3)
	s := &secured{
		mutual: at[0], login: at[1], brief: at[2], issuer: newIssuer(t),
		ca:          certtest.Write(dir, "ca.pem", ca.PEM()),
		certified:   certtest.Write(dir, "certified.pem", ca.Issue("certified").PEM()),
		uncertified: certtest.Write(dir, "uncertified.pem", certtest.NewCA("ca").Issue("certified").PEM()),
	}
	keys, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: s.issuer.Public(), KeyID: "1", Use: "sig"}}})
	if err != nil {
		t.Fatal(err)
	}
	s.Node = process.Serve(t, process.Options{Set: append(groupSettings(),
		fmt.Sprintf("listeners=PLAINTEXT://127.0.0.1:0,MUTUAL://%s,LOGIN://%s,BRIEF://%s", s.mutual, s.login, s.brief),
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,MUTUAL:SSL,LOGIN:SASL_SSL,BRIEF:SASL_SSL",
		withAuthorizer, "super.users=User:ANONYMOUS", "firn.http.metrics.auth=false", // for the series of quotas
		"ssl.keystore.type=PEM", "ssl.keystore.location="+certtest.Write(dir, "node.pem", ca.Issue("node", "127.0.0.1").PEM()),
		"ssl.truststore.type=PEM", "ssl.truststore.location="+s.ca,
		"listener.name.mutual.ssl.client.auth=required", "ssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/",
		"listener.name.login.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
		"listener.name.login.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "+
			`user_plain="`+password+`";`,
		"sasl.oauthbearer.jwks.endpoint.url=file:"+certtest.Write(dir, "keys.json", keys),
		"sasl.oauthbearer.expected.issuer=issuer", "sasl.oauthbearer.expected.audience=firn",
		"listener.name.brief.sasl.enabled.mechanisms=SCRAM-SHA-256",
		fmt.Sprint("listener.name.brief.scram-sha-256.connections.max.reauth.ms=", briefSession.Milliseconds()),
	)})
	s.admin = kadm.NewClient(s.Client())
	return s
}

func freeAddresses(t *testing.T, count int) (addresses []string) {
	t.Helper()
	ports, err := launch.FreePorts(t.Context(), count)
	if err != nil {
		t.Fatal(err)
	}
	for _, port := range ports {
		addresses = append(addresses, fmt.Sprint("127.0.0.1:", port))
	}
	return addresses
}

func (s *secured) addUser(t *testing.T, name string, mechanism kadm.ScramMechanism) {
	t.Helper()
	results, err := s.admin.AlterUserSCRAMs(t.Context(), nil,
		[]kadm.UpsertSCRAM{{User: name, Mechanism: mechanism, Iterations: 4096, Password: password}})
	if err != nil || !results.Ok() {
		t.Fatalf("%+v: %v", results, err)
	}
}

// allow lets a user write and read a topic, also in the group of its name.
func (s *secured) allow(t *testing.T, user, topic string) {
	t.Helper()
	results, err := s.admin.CreateACLs(t.Context(), kadm.NewACLs().Allow("User:"+user).Topics(topic).Groups(topic).
		ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead, kadm.OpWrite))
	if err != nil || results[0].Err != nil {
		t.Fatalf("%+v: %v", results, err)
	}
}

func (s *secured) limitReads(t *testing.T, user string, bytesPerSecond float64) {
	t.Helper()
	results, err := s.admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &user}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: bytesPerSecond}},
	}})
	if err != nil || results[0].Err != nil {
		t.Fatalf("%+v: %v", results, err)
	}
}

// counted reports whether a metric is above zero whose line has all the parts.
func (s *secured) counted(parts []string) bool {
	_, page := s.Get("/metrics")
	for line := range strings.SplitSeq(page, "\n") {
		value, _ := strconv.ParseFloat(line[strings.LastIndex(line, " ")+1:], 64)
		fits := value > 0
		for _, part := range parts {
			fits = fits && strings.Contains(line, part)
		}
		if fits {
			return true
		}
	}
	return false
}

func newIssuer(t *testing.T) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func issueToken(t *testing.T, issuer *ecdsa.PrivateKey, user string) string {
	t.Helper()
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: jose.JSONWebKey{Key: issuer, KeyID: "1"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	token, err := jwt.Signed(signer).Claims(jwt.Claims{
		Issuer: "issuer", Audience: jwt.Audience{"firn"}, Subject: user,
		IssuedAt: jwt.NewNumericDate(time.Now()), Expiry: jwt.NewNumericDate(time.Now().Add(time.Hour)),
	}).Serialize()
	if err != nil {
		t.Fatal(err)
	}
	return token
}
