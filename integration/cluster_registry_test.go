//go:build integration

package integration

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
)

const schemasTopic = "_schemas"

// serveRegistry gives nodes a registry listener from their next start on.
func (c *cluster) serveRegistry(ids ...int) {
	for _, id := range ids {
		c.member(id).settings = append(c.member(id).settings, "firn.registry.listener="+host(id)+":8081")
	}
}

func withRegistry(t *testing.T, body func(c *cluster)) {
	inCluster(t, 1, 3, []string{"log.cleaner.backoff.ms=1000"}, func(c *cluster) {
		c.serveRegistry(1, 2, 3)
		c.begin(1, 2, 3)
		body(c)
	})
}

// registryTransport connects to a node's registry, whatever the host of a URL is.
func (c *cluster) registryTransport(id int, secure *tls.Config) sr.ClientOpt {
	return sr.HTTPClient(&http.Client{Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: secure,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return c.network.Host(c.clientHost).Dial(ctx, host(id)+":8081")
		},
	}})
}

func (c *cluster) registryAt(id int, options ...sr.ClientOpt) *sr.Client {
	defaults := []sr.ClientOpt{sr.URLs("http://" + host(id) + ":8081"), c.registryTransport(id, nil)}
	return try(sr.NewClient(append(defaults, options...)...)).orFail(c.t)
}

// namedSchema returns one of many compatible schemas.
func namedSchema(name string) sr.Schema {
	return sr.Schema{Schema: `{"type":"record","name":"r","fields":[{"name":"` + name + `","type":"int","default":0}]}`}
}

// tryRegister registers namedSchema under the subject of that name.
func (c *cluster) tryRegister(node int, name string) (int, error) {
	return c.registryAt(node).RegisterSchema(c.context(), name, namedSchema(name), -1, -1)
}

func (c *cluster) registersAs(node int, name string, want int) {
	c.t.Helper()
	if id, err := c.tryRegister(node, name); id != want || err != nil {
		c.t.Fatalf("node %d registers %s as %d, want %d: %v", node, name, id, want, err)
	}
}

func (c *cluster) expectSubjects(node int, want ...string) {
	c.t.Helper()
	if got, err := c.registryAt(node).Subjects(sr.WithParams(c.context(), sr.ShowDeleted)); err != nil || !slices.Equal(got, want) {
		c.t.Fatalf("node %d has the subjects %v, want %v: %v", node, got, want, err)
	}
}

// registryError returns a function that checks the results of a call.
func (c *cluster) registryError(code int, words string) func(any, error) {
	return func(_ any, err error) {
		c.t.Helper()
		if got, ok := errors.AsType[*sr.ResponseError](err); !ok || got.ErrorCode != code || !strings.Contains(got.Message, words) {
			c.t.Fatalf("got %v, want error %d with %q", err, code, words)
		}
	}
}

func (c *cluster) expectRegistryFinding(node int, check string) {
	c.t.Helper()
	if findings := c.findings(node); !strings.Contains(findings, check) {
		c.t.Errorf("health lacks %s: %s", check, findings)
	}
}

func TestConcurrentRegistrationsSurviveAFailOver(t *testing.T) {
	withRegistry(t, func(c *cluster) {
		c.registersAs(1, "first", 1)
		leader := c.leaderOf(schemasTopic, 0)
		var names sync.Map
		var clients sync.WaitGroup
		for _, node := range c.others(leader) {
			clients.Go(func() {
				for i := range 20 {
					name := fmt.Sprintf("n%d_%d", node, i)
					id, err := c.registryAt(node).RegisterSchema(c.context(), "shared", namedSchema(name), -1, -1)
					if _, taken := names.LoadOrStore(id, name); err != nil || taken {
						c.t.Errorf("%s got id %d, taken: %t: %v", name, id, taken, err)
					}
				}
			})
		}
		time.Sleep(10 * time.Millisecond)
		c.crash(loseAllUnsynced, leader)
		clients.Wait()
		c.begin(leader)
		versions := try(c.registryAt(leader).Schemas(c.context(), "shared")).orFail(c.t)
		if len(versions) != 40 {
			c.t.Fatalf("got %d versions, want 40", len(versions))
		}
		for _, v := range versions {
			if name, _ := names.Load(v.ID); v.Schema.Schema != namedSchema(fmt.Sprint(name)).Schema {
				c.t.Errorf("%+v was acknowledged for %v", v, name)
			}
		}
	})
}

func TestAnIsolatedRegistryServesKnownIDsAndNeverNotFound(t *testing.T) {
	withRegistry(t, func(c *cluster) {
		c.registersAs(1, "a", 1)
		c.sleep(2 * time.Second)
		leader := c.leaderOf(schemasTopic, 0)
		c.cut(leader)
		c.sleep(15 * time.Second)
		c.registersAs(c.others(leader)[0], "b", 2)
		try(c.registryAt(leader).SchemaByID(c.context(), 1)).orFail(c.t)
		c.registryError(50001, "")(c.registryAt(leader).SchemaByID(c.context(), 2))
		c.registryError(50001, "")(c.registryAt(leader).DeleteSubject(c.context(), "b", sr.SoftDelete))
		c.registryError(50001, "")(c.tryRegister(leader, "c"))
		c.heal()
		c.sleep(15 * time.Second)
		c.expectSubjects(leader, "a", "b")
	})
}

func TestAReassignedLeaderWithoutAListenerDecidesRegistrations(t *testing.T) {
	withRegistry(t, func(c *cluster) {
		c.registersAs(1, "a", 1)
		c.sleep(10 * time.Second) // the new replica finds it only in the bucket
		c.begin(4)
		c.moveReplicas(schemasTopic, 0, 4)
		c.awaitReplicas(schemasTopic, 0, 4)
		c.registryError(409, "version 1")(c.registryAt(2).CreateSchema(c.context(), "a", sr.Schema{Schema: `"int"`}))
		c.registersAs(2, "b", 2)
		c.expectSubjects(3, "a", "b")

		c.stop(4)
		c.sleep(20 * time.Second)
		try(c.registryAt(1).SchemaByID(c.context(), 1)).orFail(c.t)
		c.registryError(50001, "no leader")(c.registryAt(1).SchemaByID(c.context(), 3))
		c.expectRegistryFinding(1, "registry_unavailable")
	})
}

func TestAPermanentlyDeletedSchemaStaysDeletedAfterCompaction(t *testing.T) {
	withRegistry(t, func(c *cluster) {
		c.registersAs(1, "kept", 1)
		c.registersAs(1, "purged", 2)
		c.serveRegistry(4)
		c.begin(4)
		c.expectSubjects(4, "kept", "purged")
		c.isolate(4) // it never sees the tombstone
		c.sleep(15 * time.Second)
		try(c.registryAt(1).DeleteSubject(c.context(), "purged", sr.SoftDelete)).orFail(c.t)
		try(c.registryAt(2).DeleteSubject(c.context(), "purged", sr.HardDelete)).orFail(c.t)
		c.configure(1, schemasTopic, "delete.retention.ms=1000", "min.cleanable.dirty.ratio=0", "max.compaction.lag.ms=1000")
		c.sleep(time.Minute)
		reader := c.client(kgo.ConsumeTopics(schemasTopic))
		var left []int64
		ctx, cancel := context.WithTimeout(c.context(), 2*time.Second)
		defer cancel()
		for ctx.Err() == nil {
			reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { left = append(left, r.Offset) })
		}
		if reader.Close(); !slices.Equal(left, []int64{0, 2, 3}) {
			c.t.Fatalf("compaction has left the offsets %v", left)
		}
		c.heal()
		c.sleep(15 * time.Second)
		c.expectSubjects(4, "kept")
		c.restart(1, 2, 3)
		c.expectSubjects(1, "kept")
		c.registersAs(3, "next", 3)
	})
}

func TestAnUncleanElectionReusesNoSchemaID(t *testing.T) {
	withRegistry(t, func(c *cluster) {
		c.registersAs(1, "a", 1)
		c.begin(4, 5)
		c.moveReplicas(schemasTopic, 0, 4, 5)
		c.awaitReplicas(schemasTopic, 0, 4, 5)
		c.stop(5)
		c.sleep(10 * time.Second)
		c.registersAs(1, "lost", 2)
		c.crash(loseAllUnsynced, 4)
		c.begin(5)
		c.sleep(15 * time.Second)
		must(c.t, c.elect(kadm.ElectLiveReplica, schemasTopic))
		c.registersAs(2, "b", 3)
		c.expectSubjects(1, "a", "b")

		must(c.t, c.registryAt(1).SetMode(c.context(), sr.ModeImport, "lost")[0].Err)
		try(c.registryAt(1).RegisterSchema(c.context(), "lost", namedSchema("lost"), 2, 1)).orFail(c.t)
		c.registersAs(3, "lost", 2)
	})
}

func TestRestoresReuseNoSchemaID(t *testing.T) {
	withRegistry(t, func(c *cluster) {
		restore := func() {
			c.crash(loseAllUnsynced, 1, 2, 3)
			c.wipe(1, 2, 3)
			c.restore(1, firn.RestoreOptions{})
			c.begin(1, 2, 3)
		}
		c.registersAs(1, "lost", 1)
		c.registersAs(1, "lost2", 2)
		restore() // before the first upload
		c.expectSubjects(2)
		c.registersAs(2, "a", 10_002)
		c.sleep(10 * time.Second)
		c.registersAs(2, "lost3", 10_003)
		restore()
		restore() // without a write in between
		c.expectSubjects(3, "a")
		c.registersAs(3, "b", 30_003)

		must(c.t, c.registryAt(1).SetMode(c.context(), sr.ModeImport, "far")[0].Err)
		try(c.registryAt(1).RegisterSchema(c.context(), "far", namedSchema("far"), 500_000, 1)).orFail(c.t)
		restore()
		c.registersAs(1, "c", 510_001)
	})
}

func TestOnlyTheFirstRegistrationNeedsTheBucket(t *testing.T) {
	withRegistry(t, func(c *cluster) {
		c.breakBucket(new(objectstore.Refuse()))
		c.registryError(50001, "object store")(c.tryRegister(1, "a"))
		c.breakBucket(nil)
		c.sleep(time.Minute)
		id := try(c.tryRegister(1, "a")).orFail(c.t)
		c.sleep(time.Minute)
		c.breakBucket(new(objectstore.Refuse()))
		leader := c.leaderOf(schemasTopic, 0)
		c.restart(leader)
		c.registersAs(leader, "b", id+1)
		c.expectSubjects(leader, "a", "b")
	})
}

func TestTheRegistryWorksWithoutAnObjectStore(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.give("", 1, 2, 3)
		c.serveRegistry(1)
		c.begin(1, 2, 3)
		c.expectSubjects(1)
		c.registryError(42201, "")(c.registryAt(1).CreateSchema(c.context(), "a", sr.Schema{Schema: "{"}))
		if _, created := c.inspect(1).Image().Topic(schemasTopic); created {
			c.t.Error("a read or a rejected write has created the topic")
		}
		c.registersAs(1, "a", 1)
	})
}

func TestTheRegistryTakesOverItsTopicWithTheFirstWrite(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.serveRegistry(1, 2, 3)
		c.beginAt(command.Level4, 1, 2, 3)
		c.createTopic(schemasTopic, 1, nil)
		admin, ctx := c.admin(), c.context()
		produce := func(subject string, id int) error {
			return c.client().ProduceSync(ctx, &kgo.Record{
				Topic: schemasTopic, Key: fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":%q,"version":1,"magic":1}`, subject),
				Value: fmt.Appendf(nil, `{"id":%d,"schema":%q}`, id, namedSchema(subject).Schema),
			}).FirstErr()
		}
		must(c.t, errors.Join(produce("a", 40), produce(":.context:a", 90), produce("", 39)))
		c.registersAs(1, ":.context:a", 90)
		c.registersAs(1, "a", 40)
		c.registryError(42205, "firn.version=5")(c.tryRegister(1, "c"))
		c.expectRegistryFinding(1, "registry_read_only")
		c.expectRegistryFinding(1, "registry_records_skipped")
		c.raiseLevel(command.Level5)
		c.registryError(409, "")(c.registryAt(2).CreateSchema(ctx, "a", sr.Schema{Schema: `"int"`}))
		must(c.t, produce("b", 41))
		c.registersAs(2, "c", 42)

		alter := func(settings ...string) error {
			var changes []kadm.AlterConfig
			for _, setting := range settings {
				name, value, _ := strings.Cut(setting, "=")
				changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
			}
			return try(admin.AlterTopicConfigs(ctx, changes, schemasTopic)).orFail(c.t)[0].Err
		}
		for name, errs := range map[string][2]error{
			"produce":        {produce("d", 43), kerr.InvalidTopicException},
			"delete":         {try(admin.DeleteTopics(ctx, schemasTopic)).orFail(c.t).Error(), kerr.PolicyViolation},
			"delete records": {try(admin.DeleteRecords(ctx, kadm.Offsets{schemasTopic: {0: {At: 1}}})).orFail(c.t).Error(), kerr.PolicyViolation},
			"add partitions": {try(admin.CreatePartitions(ctx, 1, schemasTopic)).orFail(c.t).Error(), kerr.PolicyViolation},
			"retention":      {alter("cleanup.policy=compact,delete"), kerr.PolicyViolation},
			"untier":         {alter("remote.storage.enable=false", "remote.log.delete.on.disable=true"), kerr.PolicyViolation},
			"set the id":     {alter("firn.registry.last.id=100"), kerr.InvalidConfig},
		} {
			if !errors.Is(errs[0], errs[1]) {
				c.t.Errorf("%s: got %v, want %v", name, errs[0], errs[1])
			}
		}
		must(c.t, alter("firn.registry.managed=false"))
		c.sleep(time.Second)
		must(c.t, produce("d", 43))
		c.expectSubjects(3, ":.context:a", "a", "b", "c", "d")
		try(admin.DeleteTopic(ctx, schemasTopic)).orFail(c.t)
		c.expectSubjects(3)
	})
}
