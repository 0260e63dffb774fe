//go:build integration && long

package clients

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/launch"
	"github.com/firnlog/firn/internal/settings"
)

func TestLongLinkFromTheAPIVersionsOfKafka24(t *testing.T) {
	proxy := startKafkaProxy(t, kversion.V2_4_0())
	m, listener := startProxiedMigration(t, proxy)
	m.serveTarget()
	// Without topic ids, and with leader epoch 0 before and after, only the records distinguish these topics.
	recreated := map[string]string{"shorter": "x", "equal": "x y z", "longer": "v w x y z"}
	topics := []string{"orders", "truncated", "shorter", "equal", "longer"}
	for _, topic := range topics {
		m.source.CreateTopic(topic, 1)
		m.source.write(topic, "a b c")
	}
	surviving := len(logBytes(m.sourceLog("truncated", 0), 0))
	m.source.write("truncated", "lost lost")
	m.source.begin("orders", "aborted")(kgo.TryAbort)
	m.source.commit("readers", "orders", 1, 0)
	report, findings := m.check("--from", proxy.address)
	m.must(differs(report.Version, "2.4"), differs(findings, "map[info topics:equal longer orders shorter truncated warning old-source:]"))
	m.link("create", "--from", proxy.address).Output(t)
	m.awaitCopies(topics...)

	proxy.route("")
	for topic, words := range recreated {
		_, err := m.source.admin.DeleteTopic(t.Context(), topic)
		m.must(err)
		m.source.CreateTopic(topic, 1)
		m.source.write(topic, words)
	}
	proxy.route(listener)
	for topic := range recreated {
		m.awaitStatus(topic+" is stopped", func(status view.Link) bool {
			return slices.ContainsFunc(status.Topics, func(t view.LinkTopic) bool { return t.Topic == topic && t.State == view.LinkStopped })
		})
	}

	// Kafka loses the end of a log, and has written beyond it when the link next sees it.
	proxy.route("")
	m.broker.Kill()
	m.must(os.Truncate(filepath.Join(m.sourceLog("truncated", 0), "00000000000000000000.log"), int64(surviving)))
	m.startKafka()
	m.source.write("truncated", "d e f")
	end := m.source.begin("orders", "open")
	proxy.route(listener)
	m.awaitCopies("orders", "truncated")
	m.awaitStatus("the truncation is reported", func(status view.Link) bool {
		return slices.ContainsFunc(status.Events, func(e view.LinkEvent) bool {
			return e.Kind == view.LinkTruncated && e.Topic == "truncated" && e.StartOffset == 3 && e.EndOffset == 5
		})
	})

	if result := m.link("promote", "orders", "--timeout", "1s").Run(t); result.Status == 0 {
		t.Fatalf("promotion with an open transaction: %+v", result)
	}
	end(kgo.TryCommit)
	m.source.commit("readers", "orders", 2, 0)
	m.link("promote", "orders", "truncated").Output(t)
	m.target.write("orders", "here")
	m.must(differs(m.target.read("orders"), "[[a b c open here]]"), differs(m.target.read("truncated"), "[[a b c d e f]]"),
		differs(m.target.committed("readers"), "[2]"), differs(proxy.fetches.Load() > 0, true))
	for topic := range recreated {
		m.must(differs(m.target.read(topic), "[[a b c]]"))
	}
}

// A Java consumer waits forever if its commit has a leader epoch above the partition's. If the epoch is below the log's
// first, it goes back to the first record, as after an unclean election. A copied offset must do the same.
func TestLongLinkCommitsWithLeaderEpochsAboveAndBelow(t *testing.T) {
	m := startRestartableMigration(t)
	m.serveTarget()
	m.source.CreateTopic("orders", 1)
	m.restartKafka()
	m.source.write("orders", "a b c")
	m.restartKafka()
	epoch := m.source.leaderEpoch("orders")
	if epoch < 2 {
		t.Fatalf("Kafka has leader epoch %d after two restarts", epoch)
	}
	m.link("create", "--from", m.source.Kafka).Output(t)
	m.awaitCopies("orders")

	records := make(chan heard, 100)
	consumers := openJava("clients")(t, m.source.Node).(grouping).crew(t, records)
	expectRecord := func(group string) {
		want := heard{Member: group, Offset: 2, Value: "c"}
		if strings.HasPrefix(group, "below") {
			want.Offset, want.Value = 0, "a"
		}
		consumers.join(group, group, "orders", classic)
		select {
		case h := <-records:
			m.must(differs(h, want))
		case <-time.After(patience):
			t.Fatalf("%s reads nothing", group)
		}
		consumers.leave(group)
		for range 2 - want.Offset { // the rest of its batch
			<-records
		}
	}
	m.source.commit("below-at-kafka", "orders", 2, 0)
	expectRecord("below-at-kafka")

	consumers = openJava("clients")(t, m.target.Node).(grouping).crew(t, records)
	epochs := map[string]int32{"below": 0, "current": epoch, "above": 5000}
	for name, epoch := range epochs {
		m.source.commit(name+"-promoted", "orders", 2, epoch)
		m.source.commit(name, "orders", 2, epoch)
		expectRecord(name)
	}
	m.must(differs(m.target.leaderEpoch("orders") >= epoch, true))
	m.link("promote").Output(t)
	m.broker.Kill()
	for name := range epochs {
		expectRecord(name + "-promoted")
	}
	m.must(differs(m.target.leaderEpoch("orders") >= epoch+1000, true))
}

func (s linkSide) leaderEpoch(topic string) int32 {
	s.offsets((*kadm.Client).ListEndOffsets, topic) // waits for a leader
	topics, err := kadm.NewClient(s.Client()).ListTopics(s.m.Context(), topic)
	s.m.must(err, topics.Error())
	return topics[topic].Partitions[0].LeaderEpoch
}

// startSecuredMigration returns the SASL listeners of both clusters. The users link and app exist at the source.
func startSecuredMigration(t *testing.T) (m *migration, source, target string, setPassword func(string)) {
	member, source, err := launch.AloneWith(t.Context(), "SASL_PLAINTEXT")
	if err != nil {
		t.Fatal(err)
	}
	const module = "org.apache.kafka.common.security.scram.ScramLoginModule required"
	secured := []string{
		"authorizer.class.name=" + settings.StandardAuthorizer, "super.users=User:ANONYMOUS;User:admin", "sasl.enabled.mechanisms=SCRAM-SHA-512",
		"listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config=" + module + ";",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
	}
	m = startMigration(t, member, secured...)
	dir := t.TempDir()
	ports, err := launch.FreePorts(t.Context(), 1)
	m.must(err)
	target = fmt.Sprint("127.0.0.1:", ports[0])
	m.serveTarget(append(secured, "firn.link.config.dir="+dir, "listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://"+target)...)
	for user, side := range map[string]linkSide{"link": m.source, "app": m.source, "admin": m.target} {
		altered, err := side.admin.AlterUserSCRAMs(t.Context(), nil,
			[]kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: user + "-secret"}})
		m.must(err, altered.Error())
	}
	writeLogin := func(name, address, user, password string) string {
		file := filepath.Join(dir, name)
		m.must(os.WriteFile(file, fmt.Appendf(nil, "bootstrap.servers=%s\nsecurity.protocol=SASL_PLAINTEXT\n"+
			"sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=%s username=%q password=%q;\n", address, module, user, password), 0o600))
		return file
	}
	m.login = []string{"--http", "http://" + m.nodes[0].HTTP, "--command-config", writeLogin("admin.properties", target, "admin", "admin-secret")}
	return m, source, target, func(password string) { writeLogin("old.properties", source, "link", password) }
}

func (m *migration) allow(user string, resources *kadm.ACLBuilder, operations ...kadm.ACLOperation) {
	created, err := m.source.admin.CreateACLs(m.Context(), resources.Allow("User:"+user).Operations(operations...).ResourcePatternType(kadm.ACLPatternLiteral))
	m.must(err)
	m.must(created[0].Err)
}

func (m *migration) awaitFindings(want string, args ...string) {
	m.Helper()
	m.await("link check has its findings", func() error {
		_, findings := m.check(args...)
		return differs(findings, "map["+want+"]")
	})
}

func TestLongLinkWithAConsumersPermissions(t *testing.T) {
	m, source, target, setPassword := startSecuredMigration(t)
	for _, topic := range []string{"orders", "hidden"} {
		m.source.CreateTopic(topic, 1)
		m.source.write(topic, "a b c")
	}
	m.source.begin("orders", "committed")(kgo.TryCommit)
	m.source.commit("readers", "orders", 2, 0)
	m.allow("link", kadm.NewACLs().Topics("orders"), kadm.OpDescribe)
	setPassword("wrong")
	m.awaitFindings("error source:", "--from", source)
	setPassword("link-secret")
	m.awaitFindings("error config-permission:orders error read-permission:orders info not-checked:users info topics:orders warning no-groups:", "--from", source)
	m.allow("link", kadm.NewACLs().Topics("orders"), kadm.OpRead, kadm.OpDescribeConfigs)
	m.allow("link", kadm.NewACLs().Groups("readers"), kadm.OpDescribe)
	m.awaitFindings("info not-checked:users info topics:orders", "--from", source)
	m.link("create", "--from", source).Output(t)
	m.awaitCopies("orders")
	m.link("promote").Output(t)
	topics, err := m.target.admin.ListTopics(t.Context())
	m.must(err, differs(topics.Names(), "[orders]"), differs(m.target.committed("readers"), "[2]"))
	m.link("delete").Output(t)
	_, err = m.target.admin.DeleteTopic(t.Context(), "orders") // without its link, check would warn of its producer ids
	m.must(err)

	// ACLs, quotas and users take more permissions.
	flags := []string{"--from", source, "--topics", "hidden", "--acls", "--quotas"}
	m.allow("link", kadm.NewACLs().Topics("hidden"), kadm.OpRead, kadm.OpDescribeConfigs)
	m.allow("app", kadm.NewACLs().Topics("hidden"), kadm.OpWrite)
	_, err = m.source.admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("app")}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e6}},
	}})
	m.must(err)
	m.awaitFindings("error acls: error quotas: info not-checked:users info topics:hidden", flags...)
	m.allow("link", kadm.NewACLs().Clusters(), kadm.OpDescribe, kadm.OpDescribeConfigs)
	m.awaitFindings("info topics:hidden warning users:app", flags...)
	m.link("create", flags...).Output(t)
	dump := filepath.Join(t.TempDir(), "dump")
	m.must(os.WriteFile(dump, []byte(kafkaTool(t, "DumpLogSegments", "--cluster-metadata-decoder", "--files",
		filepath.Join(m.sourceLog("__cluster_metadata", 0), "00000000000000000000.log")).Output(t)), 0o600))
	m.link("users", "--dump", dump).Output(t)
	m.awaitFindings("info topics:hidden")
	m.await("the quota is copied", func() error {
		quotas, err := m.target.admin.DescribeClientQuotas(t.Context(), false, nil)
		return errors.Join(err, differs(len(quotas), 1))
	})
	m.link("promote").Output(t)
	m.side(target).write("hidden", "here", kgo.SASL(scram.Auth{User: "app", Pass: "app-secret"}.AsSha512Mechanism()))
	m.must(differs(m.target.read("hidden"), "[[a b c here]]"))
	if strings.Contains(m.nodes[0].Log()+m.link("status", "-f", "json").Output(t), "link-secret") {
		t.Error("the log or the status contains the link's password")
	}
}
