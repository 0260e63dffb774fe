//go:build integration

package link

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/keystore/certtest"
	"github.com/firnlog/firn/metastore/image"
)

// sourceClient returns a client as the target would make it, with the properties files of a directory.
func (w *world) sourceClient(address, dir string) *source.Client {
	_, dependencies := w.target.Setup()
	self := w.target.Image().ClusterID.String()
	client := source.New(source.Options{Network: dependencies.Network, Dir: dir, Self: func() string { return self }},
		source.Link{Name: "old", Addresses: []string{address}})
	w.Cleanup(client.Close)
	return client
}

func TestEveryConnectionVerifiesTheSourcesClusterID(t *testing.T) {
	run(t, func(w *world) {
		w.source.Create("orders", 1)
		client := w.sourceClient(sourceAddress, "")
		w.mustChange(client.Metadata(w.Ctx(), nil))
		for id, want := range map[string]error{"another": source.ErrOtherCluster, w.target.Image().ClusterID.String(): source.ErrSelf} {
			remove := rewrite(w, func(_ *kmsg.MetadataRequest, response *kmsg.MetadataResponse) { response.ClusterID = &id })
			_, err := client.Open(w.Ctx(), 1)
			w.Rejected(err, want, sourceAddress)
			w.Rejected(client.Commits(w.Ctx(), []string{"g"})["g"].Err, want, sourceAddress)
			remove()
		}
		w.mustChange(client.Metadata(w.Ctx(), nil))
		w.source.NewEpoch()
		w.mustChange(client.Metadata(w.Ctx(), nil)) // replaces its idle connection
	})
}

func TestTheSourceIsReadWithTheAPIVersionsOfKafka24(t *testing.T) {
	runWith(t, layout{sourceNodes: 3, source: []string{"offsets.topic.num.partitions=3"}}, func(w *world) {
		w.source.Create("orders", 3, "retention.ms=86400000")
		var partitions []kafka.TopicPartition
		for p, group := range []string{"a", "b", "c"} {
			w.source.Write("orders", int32(p), strings.Repeat("x ", p+1))
			w.source.Commit(group, "orders", int32(p), 1)
			partitions = append(partitions, kafka.TopicPartition{Topic: "orders", Partition: int32(p)})
		}
		w.Poll(w.source.groupMember("b"))
		rewrite(w, func(_ *kmsg.ApiVersionsRequest, response *kmsg.ApiVersionsResponse) {
			response.ApiKeys = nil
			kversion.V2_4_0().EachMaxKeyVersion(func(key, version int16) {
				response.ApiKeys = append(response.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key, MaxVersion: version})
			})
		})
		client := w.sourceClient(sourceAddress, "")
		metadata, err := client.Metadata(w.Ctx(), []string{"orders", "missing"})
		w.Must(err)
		w.Equal("no topic id", metadata.Topic("orders").ID.IsZero(), true)
		w.Equal("a missing topic", metadata.Topic("missing").Err, kafka.UnknownTopicOrPartition)
		w.Equal("a setting", client.Configs(w.Ctx(), []string{"orders"})["orders"].Value["retention.ms"].Value, 86400000)
		groups, err := client.Groups(w.Ctx())
		w.Equal("groups", fmt.Sprint(groups, err), "[{a classic false} {b classic true} {c classic false}] <nil>")
		ends, commits := client.Offsets(w.Ctx(), partitions, source.End), client.Commits(w.Ctx(), []string{"a", "b", "c"})
		for p, tp := range partitions {
			w.Equal("the end", ends[tp].Value.Offset, p+1)
			w.Equal("the commit", slices.Equal(commits[groups[p].ID].Value, []source.Commit{{TopicPartition: tp, Offset: 1}}), true)
		}
		w.Rejected(client.Producers(w.Ctx(), partitions)[partitions[0]].Err, source.ErrUnsupported, "DescribeProducers")
	})
}

func TestTheLinksPasswordIsReadAgainAndNeverShown(t *testing.T) {
	dir, ca := t.TempDir(), certtest.NewCA("ca")
	setPassword := func(password string) {
		certtest.Write(dir, "old.properties", fmt.Appendf(nil, "\ufeffbootstrap.servers=source1:9094\r\nsecurity.protocol=SASL_SSL\r\n"+
			"ssl.ca.location=%s\r\nsasl.mechanism=SCRAM-SHA-256\r\nsasl.username=mover\r\nsasl.password=%s\r\n",
			certtest.Write(dir, "ca.pem", ca.PEM()), password))
	}
	runWith(t, layout{target: []string{"firn.link.config.dir=" + dir}, source: []string{
		"listeners=PLAINTEXT://source1:9092,SASL_SSL://source1:9094", "sasl.enabled.mechanisms=SCRAM-SHA-256",
		"ssl.keystore.location=" + certtest.Write(dir, "key.pem", ca.Issue("source1", "source1").PEM()),
		"connections.max.reauth.ms=10000",
	}}, func(w *world) {
		requirePassword := func(password string) {
			altered, err := w.source.Admin().AlterUserSCRAMs(w.Ctx(), nil,
				[]kadm.UpsertSCRAM{{User: "mover", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password}})
			w.Must(err, altered.Error())
		}
		requirePassword("hush-1")
		client := w.sourceClient("source1:9094", dir)
		_, err := client.Metadata(w.Ctx(), nil)
		w.Equal(fmt.Sprint("a hint in ", err), strings.Contains(fmt.Sprint(err), "requires TLS"), true)
		setPassword("hush-1")
		line, err := client.Open(w.Ctx(), 1)
		w.Must(err)
		defer line.Close()
		w.linkSixOrders(func(l *image.Link) { l.Bootstrap = []string{"source1:9094"} })
		time.Sleep(15 * time.Second)
		w.mustChange(line.Send(w.Ctx(), w.Ctx(), kmsg.NewPtrListGroupsRequest(), time.Second)) // in a new session

		requirePassword("hush-2")
		w.Eventually("the failure is shown", func() any { return strings.Contains(w.status().Error, "check the credentials") }, true)
		configs, err := w.target.Admin().DescribeBrokerConfigs(w.Ctx(), 1)
		w.Must(err)
		shown := fmt.Sprintf("%+v", w.status())
		for _, config := range configs[0].Configs {
			shown += config.MaybeValue()
		}
		w.Equal("a password is shown", strings.Contains(shown, "hush") || w.target.Logged("hush"), false)
		setPassword("hush-2")
		w.source.Write("orders", 0, "g")
		w.awaitCopied("orders")
	})
}

func TestDecisionsAreReadFromTheSourcesLogAndCoordinator(t *testing.T) {
	run(t, func(w *world) {
		w.source.Create("orders", 1)
		var open []source.OpenTransaction
		var producers []*kgo.Client
		for _, name := range []string{"committed", "aborted", "prepared", "ongoing"} {
			producer := w.source.begin(name, "orders", "x")
			id, epoch, err := producer.ProducerID(w.Ctx())
			w.Must(err)
			producers, open = append(producers, producer), append(open, source.OpenTransaction{
				TopicPartition: kafka.TopicPartition{Topic: "orders"}, ProducerID: id, ProducerEpoch: epoch, End: 4,
			})
		}
		w.Must(w.Send(producers[0], "orders", 0, "y z"), producers[0].EndTransaction(w.Ctx(), kgo.TryCommit))
		w.Must(producers[1].EndTransaction(w.Ctx(), kgo.TryAbort), producers[1].BeginTransaction(),
			w.Send(producers[1], "orders", 0, "next"), producers[1].EndTransaction(w.Ctx(), kgo.TryCommit))
		rewrite(w, func(_ *kmsg.DescribeTransactionsRequest, response *kmsg.DescribeTransactionsResponse) {
			for i, state := range response.TransactionStates {
				if state.TransactionalID == "prepared" {
					response.TransactionStates[i].State = "PrepareCommit"
				}
			}
		})
		client := w.sourceClient(sourceAddress, "")
		w.Equal("decisions", client.Decide(w.Ctx(), open), []source.Decision{
			{Commit: true, Known: true, Reason: "the source's log has its commit marker; 2 of its records in this partition were not copied"},
			{Known: true, Reason: "the source's log has its abort marker"},
			{Commit: true, Known: true, Reason: "the source's coordinator had decided to commit it"},
			{Reason: "the source had not decided yet"},
		})
		w.cut()
		for _, decision := range client.Decide(w.Ctx(), open) {
			w.Equal("decided without a source", decision.Commit || decision.Known, false)
		}
	})
}

func TestQuotasAndACLsAreAddedOnRequestAndNeverRemoved(t *testing.T) {
	secured := []string{"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"}
	runWith(t, layout{source: secured, target: secured}, func(w *world) {
		w.MayEndWith("link_incomplete")
		reading := func(topic string) *kadm.ACLBuilder {
			return kadm.NewACLs().Topics(topic).ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead)
		}
		setQuota := func(c *cluster, client string, value float64) {
			w.mustChange(c.Admin().AlterClientQuotas(w.Ctx(), []kadm.AlterClientQuotaEntry{{
				Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: &client}},
				Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: value}},
			}}))
		}
		w.mustChange(w.source.Admin().CreateACLs(w.Ctx(), reading("orders").Allow("User:shop")))
		w.mustChange(w.source.Admin().CreateACLs(w.Ctx(), reading("own").Deny("User:*")))
		w.mustChange(w.target.Admin().CreateACLs(w.Ctx(), reading("own").Allow("User:local")))
		for _, client := range []string{"shop", "both", "firn-link-old"} {
			setQuota(w.source, client, 100000)
		}
		setQuota(w.target, "both", 5)
		rules := func() (all []string) {
			time.Sleep(twoGroupPolls)
			for rule := range w.target.Image().ACLs() {
				all = append(all, rule.Principal)
			}
			for quota := range w.target.Image().Quotas() {
				all = append(all, fmt.Sprint(quota.Entity.ClientID.Text, "=", quota.Value))
			}
			slices.Sort(all)
			return all
		}
		w.link()
		w.Equal("without the options", rules(), "[User:local both=5]")
		w.mustChange(w.target.links().Delete(w.Ctx(), "old"))
		w.link(func(l *image.Link) { l.ACLs, l.Quotas = true, true })
		const want = "[User:local User:shop both=5 shop=100000]"
		w.Equal("with them", rules(), want)
		w.Equal("the DENY is reported", strings.Contains(fmt.Sprint(w.status().Warnings), "would override ALLOW User:local"), true)
		w.mustChange(w.source.Admin().DeleteACLs(w.Ctx(), reading("orders").Allow("User:shop").AllowHosts()))
		w.Equal("ACLs at the source", w.source.Image().ACLCount(), 1)
		w.Equal("after a removal there", rules(), want)
	})
}
