//go:build integration

package registry

import (
	"context"
	"errors"
	"fmt"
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
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func withRegistry(t *testing.T, body func(c *testbed.Cluster)) {
	testbed.InCluster(t, 1, 3, []string{"log.cleaner.backoff.ms=1000"}, func(c *testbed.Cluster) {
		c.ServeRegistry(1, 2, 3)
		c.Begin(1, 2, 3)
		body(c)
	})
}

// registryError returns a function that checks the results of a call.
func registryError(c *testbed.Cluster, code int, words string) func(any, error) {
	return func(_ any, err error) {
		c.Helper()
		if got, ok := errors.AsType[*sr.ResponseError](err); !ok || got.ErrorCode != code || !strings.Contains(got.Message, words) {
			c.Fatalf("got %v, want error %d with %q", err, code, words)
		}
	}
}

func expectRegistryFinding(c *testbed.Cluster, node int, check string) {
	c.Helper()
	if findings := c.Findings(node); !strings.Contains(findings, check) {
		c.Errorf("health lacks %s: %s", check, findings)
	}
}

// Schema registry and leader change: registrations in progress are retried, and each becomes one version.
//
//suite:race
func TestConcurrentRegistrationsSurviveAFailOver(t *testing.T) {
	withRegistry(t, func(c *testbed.Cluster) {
		c.RegistersAs(1, "first", 1)
		leader := c.LeaderOf(testbed.SchemasTopic, 0)
		var names sync.Map
		var clients sync.WaitGroup
		for _, node := range c.Others(leader) {
			clients.Go(func() {
				for i := range 20 {
					name := fmt.Sprintf("n%d_%d", node, i)
					id, err := c.RegistryAt(node).RegisterSchema(c.Ctx(), "shared", testbed.NamedSchema(name), -1, -1)
					if _, taken := names.LoadOrStore(id, name); err != nil || taken {
						c.Errorf("%s got id %d, taken: %t: %v", name, id, taken, err)
					}
				}
			})
		}
		time.Sleep(10 * time.Millisecond)
		c.Crash(machine.LoseAllUnsynced, leader)
		clients.Wait()
		c.Begin(leader)
		versions := testbed.Try(c.RegistryAt(leader).Schemas(c.Ctx(), "shared")).OrFail(c.T)
		if len(versions) != 40 {
			c.Fatalf("got %d versions, want 40", len(versions))
		}
		for _, v := range versions {
			if name, _ := names.Load(v.ID); v.Schema.Schema != testbed.NamedSchema(fmt.Sprint(name)).Schema {
				c.Errorf("%+v was acknowledged for %v", v, name)
			}
		}
	})
}

// Schema registry and isolated leader: it serves known ids, accepts no change and never responds with 404.
func TestAnIsolatedRegistryServesKnownIDsAndNeverNotFound(t *testing.T) {
	withRegistry(t, func(c *testbed.Cluster) {
		c.RegistersAs(1, "a", 1)
		c.Sleep(2 * time.Second)
		leader := c.LeaderOf(testbed.SchemasTopic, 0)
		c.Cut(leader)
		c.Sleep(15 * time.Second)
		c.RegistersAs(c.Others(leader)[0], "b", 2)
		testbed.Try(c.RegistryAt(leader).SchemaByID(c.Ctx(), 1)).OrFail(c.T)
		registryError(c, 50001, "")(c.RegistryAt(leader).SchemaByID(c.Ctx(), 2))
		registryError(c, 50001, "")(c.RegistryAt(leader).DeleteSubject(c.Ctx(), "b", sr.SoftDelete))
		registryError(c, 50001, "")(c.TryRegister(leader, "c"))
		c.Heal()
		c.Sleep(15 * time.Second)
		c.ExpectSubjects(leader, "a", "b")
	})
}

// Schema registry and reassignment: the new leader reads older schemas from the bucket, and needs no listener.
func TestAReassignedLeaderWithoutAListenerDecidesRegistrations(t *testing.T) {
	withRegistry(t, func(c *testbed.Cluster) {
		c.RegistersAs(1, "a", 1)
		c.Sleep(10 * time.Second) // the new replica finds it only in the bucket
		c.Begin(4)
		c.MoveReplicas(testbed.SchemasTopic, 0, 4)
		c.AwaitReplicas(testbed.SchemasTopic, 0, 4)
		registryError(c, 409, "version 1")(c.RegistryAt(2).CreateSchema(c.Ctx(), "a", sr.Schema{Schema: `"int"`}))
		c.RegistersAs(2, "b", 2)
		c.ExpectSubjects(3, "a", "b")

		c.Stop(4)
		c.Sleep(20 * time.Second)
		testbed.Try(c.RegistryAt(1).SchemaByID(c.Ctx(), 1)).OrFail(c.T)
		registryError(c, 50001, "no leader")(c.RegistryAt(1).SchemaByID(c.Ctx(), 3))
		expectRegistryFinding(c, 1, "registry_unavailable")
	})
}

// Schema registry and compaction: a permanent deletion holds, even on a node that missed its tombstone.
func TestAPermanentlyDeletedSchemaStaysDeletedAfterCompaction(t *testing.T) {
	withRegistry(t, func(c *testbed.Cluster) {
		c.RegistersAs(1, "kept", 1)
		c.RegistersAs(1, "purged", 2)
		c.ServeRegistry(4)
		c.Begin(4)
		c.ExpectSubjects(4, "kept", "purged")
		c.Isolate(4) // it never sees the tombstone
		c.Sleep(15 * time.Second)
		testbed.Try(c.RegistryAt(1).DeleteSubject(c.Ctx(), "purged", sr.SoftDelete)).OrFail(c.T)
		testbed.Try(c.RegistryAt(2).DeleteSubject(c.Ctx(), "purged", sr.HardDelete)).OrFail(c.T)
		c.Configure(1, testbed.SchemasTopic, "delete.retention.ms=1000", "min.cleanable.dirty.ratio=0", "max.compaction.lag.ms=1000")
		c.Sleep(time.Minute)
		reader := c.Client(kgo.ConsumeTopics(testbed.SchemasTopic))
		var left []int64
		ctx, cancel := context.WithTimeout(c.Ctx(), 2*time.Second)
		defer cancel()
		for ctx.Err() == nil {
			reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { left = append(left, r.Offset) })
		}
		reader.Close()
		if !slices.Equal(left, []int64{0, 2, 3}) {
			c.Fatalf("compaction has left the offsets %v", left)
		}
		c.Heal()
		c.Sleep(15 * time.Second)
		c.ExpectSubjects(4, "kept")
		c.Restart(1, 2, 3)
		c.ExpectSubjects(1, "kept")
		c.RegistersAs(3, "next", 3)
	})
}

// Schema registry and unclean election: all nodes drop the lost schemas, and their ids are not reused.
func TestAnUncleanElectionReusesNoSchemaID(t *testing.T) {
	withRegistry(t, func(c *testbed.Cluster) {
		c.RegistersAs(1, "a", 1)
		c.Begin(4, 5)
		c.MoveReplicas(testbed.SchemasTopic, 0, 4, 5)
		c.AwaitReplicas(testbed.SchemasTopic, 0, 4, 5)
		c.Stop(5)
		c.Sleep(10 * time.Second)
		c.RegistersAs(1, "lost", 2)
		c.Crash(machine.LoseAllUnsynced, 4)
		c.Begin(5)
		c.Sleep(15 * time.Second)
		c.Must(c.Elect(kadm.ElectLiveReplica, testbed.SchemasTopic))
		c.RegistersAs(2, "b", 3)
		c.ExpectSubjects(1, "a", "b")

		c.Must(c.RegistryAt(1).SetMode(c.Ctx(), sr.ModeImport, "lost")[0].Err)
		testbed.Try(c.RegistryAt(1).RegisterSchema(c.Ctx(), "lost", testbed.NamedSchema("lost"), 2, 1)).OrFail(c.T)
		c.RegistersAs(3, "lost", 2)
	})
}

// Schema registry and restore: no id is reused, even after repeated restores or one from before the first upload.
func TestRestoresReuseNoSchemaID(t *testing.T) {
	withRegistry(t, func(c *testbed.Cluster) {
		restore := func() {
			c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
			c.Wipe(1, 2, 3)
			c.Restore(1, firn.RestoreOptions{})
			c.Begin(1, 2, 3)
		}
		c.RegistersAs(1, "lost", 1)
		c.RegistersAs(1, "lost2", 2)
		restore() // before the first upload
		c.ExpectSubjects(2)
		c.RegistersAs(2, "a", 10_002)
		c.Sleep(10 * time.Second)
		c.RegistersAs(2, "lost3", 10_003)
		restore()
		restore() // without a write in between
		c.ExpectSubjects(3, "a")
		c.RegistersAs(3, "b", 30_003)

		c.Must(c.RegistryAt(1).SetMode(c.Ctx(), sr.ModeImport, "far")[0].Err)
		testbed.Try(c.RegistryAt(1).RegisterSchema(c.Ctx(), "far", testbed.NamedSchema("far"), 500_000, 1)).OrFail(c.T)
		restore()
		c.RegistersAs(1, "c", 510_001)
	})
}

// Schema registry and unreachable bucket: reads, writes and restarts continue, except for an id that waits for a
// checkpoint. A node cannot load the topic from a leader that has its start only in the bucket.
func TestOnlyTheFirstRegistrationNeedsTheBucket(t *testing.T) {
	withRegistry(t, func(c *testbed.Cluster) {
		c.BreakBucket(new(objectstoretest.Refuse()))
		registryError(c, 50001, "object store")(c.TryRegister(1, "a"))
		c.BreakBucket(nil)
		c.Sleep(time.Minute)
		id := testbed.Try(c.TryRegister(1, "a")).OrFail(c.T)
		c.Sleep(time.Minute)
		c.BreakBucket(new(objectstoretest.Refuse()))
		leader := c.LeaderOf(testbed.SchemasTopic, 0)
		c.Restart(leader)
		c.RegistersAs(leader, "b", id+1)
		c.ExpectSubjects(leader, "a", "b")
	})
}

func TestTheRegistryWorksWithoutAnObjectStore(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.SetStore("", 1, 2, 3)
		c.ServeRegistry(1)
		c.Begin(1, 2, 3)
		c.ExpectSubjects(1)
		registryError(c, 42201, "")(c.RegistryAt(1).CreateSchema(c.Ctx(), "a", sr.Schema{Schema: "{"}))
		if _, created := c.Inspect(1).Image().Topic(testbed.SchemasTopic); created {
			c.Error("a read or a rejected write has created the topic")
		}
		c.RegistersAs(1, "a", 1)
	})
}

// Schema registry and another registry: it serves what _schemas has, and leaves the topic to other writers until its
// own first write.
func TestTheRegistryTakesOverItsTopicWithTheFirstWrite(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.ServeRegistry(1, 2, 3)
		c.Begin(1, 2, 3)
		c.CreateTopic(testbed.SchemasTopic, 1, nil)
		admin, ctx := c.Admin(), c.Ctx()
		produce := func(subject string, id int) error {
			return c.Client().ProduceSync(ctx, &kgo.Record{
				Topic: testbed.SchemasTopic, Key: fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":%q,"version":1,"magic":1}`, subject),
				Value: fmt.Appendf(nil, `{"id":%d,"schema":%q}`, id, testbed.NamedSchema(subject).Schema),
			}).FirstErr()
		}
		c.Must(errors.Join(produce("a", 40), produce(":.context:a", 90), produce("", 39)))
		c.RegistersAs(1, ":.context:a", 90)
		c.RegistersAs(1, "a", 40)
		expectRegistryFinding(c, 1, "registry_records_skipped")
		registryError(c, 409, "")(c.RegistryAt(2).CreateSchema(ctx, "a", sr.Schema{Schema: `"int"`}))
		c.Must(produce("b", 41))
		c.RegistersAs(2, "c", 42)

		alter := func(settings ...string) error {
			var changes []kadm.AlterConfig
			for _, setting := range settings {
				name, value, _ := strings.Cut(setting, "=")
				changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
			}
			return testbed.Try(admin.AlterTopicConfigs(ctx, changes, testbed.SchemasTopic)).OrFail(c.T)[0].Err
		}
		for name, errs := range map[string][2]error{
			"produce":        {produce("d", 43), kerr.InvalidTopicException},
			"delete":         {testbed.Try(admin.DeleteTopics(ctx, testbed.SchemasTopic)).OrFail(c.T).Error(), kerr.PolicyViolation},
			"delete records": {testbed.Try(admin.DeleteRecords(ctx, kadm.Offsets{testbed.SchemasTopic: {0: {At: 1}}})).OrFail(c.T).Error(), kerr.PolicyViolation},
			"add partitions": {testbed.Try(admin.CreatePartitions(ctx, 1, testbed.SchemasTopic)).OrFail(c.T).Error(), kerr.PolicyViolation},
			"retention":      {alter("cleanup.policy=compact,delete"), kerr.PolicyViolation},
			"untier":         {alter("remote.storage.enable=false", "remote.log.delete.on.disable=true"), kerr.PolicyViolation},
			"set the id":     {alter("firn.registry.last.id=100"), kerr.InvalidConfig},
		} {
			if !errors.Is(errs[0], errs[1]) {
				c.Errorf("%s: got %v, want %v", name, errs[0], errs[1])
			}
		}
		c.Must(alter("firn.registry.managed=false"))
		c.Sleep(time.Second)
		c.Must(produce("d", 43))
		c.ExpectSubjects(3, ":.context:a", "a", "b", "c", "d")
		testbed.Try(admin.DeleteTopic(ctx, testbed.SchemasTopic)).OrFail(c.T)
		c.ExpectSubjects(3)
	})
}
