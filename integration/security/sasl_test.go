//go:build integration

package security

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/pbkdf2"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/broker/auth/login"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/vfs"
)

// logsIn reports whether a new client gets in. Any other failure than a refusal ends the test.
func logsIn(b *testbed.Clients, options ...kgo.Opt) bool {
	b.Helper()
	err := b.Client(options...).Ping(b.Ctx())
	if !errors.Is(err, kerr.SaslAuthenticationFailed) {
		b.Must(err)
	}
	return err == nil
}

func setScramUser(b *testbed.Clients, admin *kadm.Client, user kadm.UpsertSCRAM) {
	b.Helper()
	user.Mechanism, user.Iterations = kadm.ScramSha512, access.MinIterations
	b.Must(testbed.Try(admin.AlterUserSCRAMs(b.Ctx(), nil, []kadm.UpsertSCRAM{user})).OrFail(b.T).Error())
}

func deleteScramUser(b *testbed.Clients, admin *kadm.Client, user string) {
	b.Helper()
	deletions := []kadm.DeleteSCRAM{{User: user, Mechanism: kadm.ScramSha512}}
	b.Must(testbed.Try(admin.AlterUserSCRAMs(b.Ctx(), deletions, nil)).OrFail(b.T).Error())
}

// tokenIssuer writes a key set, and returns the settings for it and a client's login with tokens of five seconds.
func tokenIssuer(t *testing.T) (settings []string, option kgo.Opt) {
	public, private, _ := ed25519.GenerateKey(nil)
	file := filepath.Join(t.TempDir(), "keys.json")
	testbed.Must(t, os.WriteFile(file, testbed.Try(json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: public}}})).OrFail(t), 0o600))
	signer := testbed.Try(jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: private}, nil)).OrFail(t)
	settings = []string{
		"sasl.oauthbearer.jwks.endpoint.url=file://" + file, "sasl.oauthbearer.expected.audience=firn", "sasl.oauthbearer.expected.issuer=us",
	}
	return settings, kgo.SASL(oauth.Oauth(func(context.Context) (oauth.Auth, error) {
		now := time.Now().Unix()
		token, err := jwt.Signed(signer).Claims(map[string]any{"sub": "service", "aud": "firn", "iss": "us", "iat": now, "exp": now + 5}).Serialize()
		return oauth.Auth{Token: token}, err
	}))
}

// The node has real files, so that all which it stores can be searched: metadata, logs and bucket.
//
// No password or token is logged or stored.
func TestSASLMechanismsWorkAndLeakNoSecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, dir := testbed.NewClients(t, 1, testbed.BrokerAddress), t.TempDir()
		b.Network.Delay(testbed.BrokerHost, testbed.ClientHost, testbed.LAN)
		settings, byToken := tokenIssuer(t)
		cfg := testbed.Try(firn.LoadConfig(firn.Sources{DataDir: dir, AddScram: []string{"SCRAM-SHA-512=[name=admin,password=hush-1]"}, Set: append(settings,
			"listeners=SASL_PLAINTEXT://"+testbed.BrokerAddress, "firn.http.listener="+testbed.HTTPAddress, "firn.log.dirs.reserve.bytes=0",
			"firn.object.store=file://"+dir+"/bucket", "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512,OAUTHBEARER", "connections.max.reauth.ms=8000",
			`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_bob="hush-2";`,
		)})).OrFail(t)
		var log bytes.Buffer
		node := testbed.Try(firn.Start(b.Ctx(), cfg, firn.Dependencies{
			Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})), Network: b.Network.Host(testbed.BrokerHost),
		})).OrFail(t)
		defer node.Stop(b.Ctx())
		admin := kadm.NewClient(b.Client(testbed.ByScram("admin", "hush-1")))
		salted := testbed.Try(pbkdf2.Key(sha512.New, "hush-3", []byte("the salt of alice"), access.MinIterations, sha512.Size)).OrFail(t)
		setScramUser(b, admin, kadm.UpsertSCRAM{User: "alice", Salt: []byte("the salt of alice"), SaltedPassword: salted})
		testbed.Try(admin.CreateTopic(b.Ctx(), 1, 1, nil, "t")).OrFail(t)
		for _, option := range []kgo.Opt{testbed.ByScram("alice", "hush-3"), kgo.SASL(plain.Auth{User: "bob", Pass: "hush-2"}.AsMechanism()), byToken} {
			client := b.Client(option)
			for range 20 { // through several sessions
				testbed.Must(t, client.ProduceSync(b.Ctx(), &kgo.Record{Topic: "t"}).FirstErr())
				b.Sleep(time.Second)
			}
		}
		if logsIn(b, testbed.ByScram("alice", "hush-4")) || logsIn(b, kgo.SASL(plain.Auth{User: "hush-2", Pass: "bob"}.AsMechanism())) ||
			b.Client(kgo.SASL(oauth.Auth{Token: "eyJhbGci.hush-5.x"}.AsMechanism())).Ping(b.Ctx()) == nil {
			t.Error("a wrong login has passed")
		}
		described := testbed.Try(json.Marshal(testbed.Try(admin.DescribeBrokerConfigs(b.Ctx(), 1)).OrFail(t))).OrFail(t)
		testbed.Must(t, node.Stop(b.Ctx()))

		for _, word := range []string{"User:service", "user set", "the password is wrong", "added bootstrap user"} {
			if !strings.Contains(log.String(), word) {
				t.Errorf("the log lacks %q", word)
			}
		}
		if strings.Contains(log.String(), "without re-authentication") {
			t.Error("a client that renews its login was cut off")
		}
		places := map[string][]byte{"the log": log.Bytes(), "DescribeConfigs": described}
		testbed.Must(t, filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.IsDir() {
				places[name], err = os.ReadFile(name)
			}
			return err
		}))
		searchable := false
		for place, data := range places {
			searchable = searchable || bytes.Contains(data, []byte("the salt of alice"))
			for _, secret := range []string{"hush-", "eyJhbGci", string(salted), hex.EncodeToString(salted), base64.StdEncoding.EncodeToString(salted)} {
				if bytes.Contains(data, []byte(secret)) {
					t.Errorf("%s has %q", place, secret)
				}
			}
		}
		if !searchable {
			t.Error("the search does not find what is stored of a user")
		}
	})
}

func TestSASLInitialUsersAreCreatedOnlyIfNoneExist(t *testing.T) {
	testbed.InScenario(t, 1, []string{"listeners=SASL_PLAINTEXT://" + testbed.BrokerAddress, "sasl.enabled.mechanisms=SCRAM-SHA-512"}, func(s *testbed.Scenario) {
		s.Stop()
		s.Settings = append(s.Settings, "firn.bootstrap.user.file=users")
		if _, err := s.TryStart(); !errors.Is(err, fs.ErrNotExist) {
			s.Fatalf("a start without the file: %v", err)
		}
		s.Must(vfs.WriteFileAtomic(s.Disks.Files, "users", []byte("admin:first\n")))
		stored := testbed.Try(login.NewCredentials("stored", "pw", access.MinIterations, access.ScramSHA512)).OrFail(s.T)
		s.Must(login.AddFirstUsers(s.Disks.Files, machine.DataDir, stored))
		s.Start()
		admin := kadm.NewClient(s.Client(testbed.ByScram("admin", "first")))
		users := testbed.Try(admin.DescribeUserSCRAMs(s.Ctx())).OrFail(s.T)
		if len(users) != 2 || len(users["admin"].CredInfos) != 2 || !logsIn(s.Clients, testbed.ByScram("stored", "pw")) {
			s.Errorf("users: %+v", users)
		}
		deleteScramUser(s.Clients, admin, "stored")
		setScramUser(s.Clients, admin, kadm.UpsertSCRAM{User: "admin", Password: "second"})
		s.Restart()
		if logsIn(s.Clients, testbed.ByScram("stored", "pw")) || logsIn(s.Clients, testbed.ByScram("admin", "first")) {
			s.Error("a start has brought a first user back")
		}
		s.Must(s.Disks.Files.Remove("users"))
		s.Restart()
		if !logsIn(s.Clients, testbed.ByScram("admin", "second")) {
			s.Error("the new password is lost")
		}
	})
}

// Each node has a user of its own, and every listener wants SCRAM.
//
//suite:race
func TestSASLUserIsDeletedUnderLoad(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{
		"listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT", "sasl.enabled.mechanisms=SCRAM-SHA-512",
		"sasl.mechanism.controller.protocol=SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512",
		"firn.bootstrap.user.file=users", "min.insync.replicas=2", "super.users=User:n1;User:n2;User:n3",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true",
	}, func(c *testbed.Cluster) {
		for _, id := range c.Voters {
			c.Member(id).Settings = []string{fmt.Sprintf(
				`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="n%d" password="pw";`, id)}
			c.Must(vfs.WriteFileAtomic(c.Member(id).Disks.Files, "users", []byte("n1:pw\nn2:pw\nn3:pw\nadmin:pw\n")))
		}
		c.Begin(1, 2, 3)
		stays := c.Client(testbed.ByScram("admin", "pw"))
		admin := kadm.NewClient(stays)
		setScramUser(c.Clients, admin, kadm.UpsertSCRAM{User: "alice", Password: "pw"})
		testbed.Try(admin.CreateTopic(c.Ctx(), 3, 3, nil, "t")).OrFail(c.T)
		c.Sleep(time.Second)
		patient := kgo.RetryBackoffFn(func(int) time.Duration { return time.Second }) // each try hashes the password
		goes := c.Client(testbed.ByScram("alice", "pw"), kgo.ConsumeTopics("t"), kgo.FetchMaxWait(time.Minute), patient)
		var written, read atomic.Int64
		go func() {
			for fetches := (kgo.Fetches{}); !fetches.IsClientClosed(); fetches = goes.PollFetches(context.Background()) {
				read.Add(int64(fetches.NumRecords()))
			}
		}()
		work := func() {
			for i := range int32(9) {
				goes.Produce(c.Ctx(), &kgo.Record{Topic: "t", Partition: i % 3}, func(_ *kgo.Record, err error) {
					if err == nil {
						written.Add(1)
					}
				})
				c.Must(stays.ProduceSync(c.Ctx(), &kgo.Record{Topic: "t", Partition: i % 3}).FirstErr())
			}
			c.Sleep(2 * time.Second)
		}
		work()
		deleteScramUser(c.Clients, admin, "alice")
		c.Sleep(time.Second) // for all nodes to hear of it
		work()
		if written.Load() != 9 || read.Load() != 18 {
			c.Errorf("alice has written %d and read %d records, want the 9 and 18 from before", written.Load(), read.Load())
		}
		goes.Close()

		c.Crash(machine.LoseNothing, 1, 2, 3)
		c.Begin(1, 2, 3)
		c.Must(stays.ProduceSync(c.Ctx(), &kgo.Record{Topic: "t"}).FirstErr())
		if logsIn(c.Clients, testbed.ByScram("alice", "pw")) {
			c.Error("alice is back")
		}
	})
}
