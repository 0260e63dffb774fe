//go:build integration && long

package process

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/lake"
)

// checkCluster promotes the link, and compares everything in the cluster with what was acknowledged.
func (s *soak) checkCluster() {
	s.run("link promote old --http")
	s.expectRetention()
	s.expectGroups(s.admin)
	s.await("describe the groups", func(ctx context.Context) error {
		listed, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, s.client)
		for _, name := range []string{"classic", "consumer", "share"} {
			if err == nil && !slices.ContainsFunc(listed.Groups, func(g kmsg.ListGroupsResponseGroup) bool {
				return g.Group == name && g.GroupType == name
			}) {
				err = fmt.Errorf("no group has the protocol %s: %+v", name, listed.Groups)
			}
		}
		return err
	})
	s.expectRecords(s.cluster.Nodes[0])
	for _, registry := range s.registries {
		s.expectSchemas(registry)
	}
	var want []lake.Row
	for _, record := range s.people() {
		want = append(want, lake.Row{Offset: record.Offset, Key: string(record.Key), Value: string(record.Value)})
	}
	s.await("export all records", func(ctx context.Context) error {
		rows, err := lake.Rows(ctx, s.s3.URL(testBucket, s3Folder+"/lake/crm/people"))
		if err == nil && !slices.Equal(rows, want) {
			err = fmt.Errorf("the table's %d rows differ from the %d records", len(rows), len(want))
		}
		return err
	})
	s.logf("the table has %d rows, after the erasure of %d keys", len(want), len(s.erased))
}

// people returns the acknowledged records of peopleTopic that were not erased.
func (s *soak) people() []*kgo.Record {
	return slices.DeleteFunc(slices.Clone(s.loads[peopleTopic].sent), func(r *kgo.Record) bool {
		return slices.Contains(s.erased, personOf(int(r.Offset)))
	})
}

// expectRecords checks all topics whose records do not expire.
func (s *soak) expectRecords(node *Node) {
	t, admin := s.t, kadm.NewClient(node.Client())
	var ends kadm.ListedOffsets
	s.await("list the end offsets", func(ctx context.Context) (err error) {
		ends, err = admin.ListEndOffsets(ctx, historyTopic, compactedTopic, movingTopic, undoneTopic, peopleTopic, linkedTopic, paidTopic)
		return errors.Join(err, ends.Error())
	})
	for topic, l := range s.loads {
		if end := ends[topic][0].Offset; topic != expiringTopic && end != int64(len(l.sent)) {
			t.Fatalf("%s ends at %d, and %d records were acknowledged", topic, end, len(l.sent))
		}
	}
	for _, topic := range []string{historyTopic, movingTopic, undoneTopic, linkedTopic} {
		expectAll(t, node, s.loads[topic])
	}
	s.expectOnly(node, peopleTopic, s.people())
	s.await("compact", func(context.Context) error {
		l := s.loads[compactedTopic]
		if left := expectCompacted(t, node, l); left > len(l.sent)/2 && !t.Failed() {
			return fmt.Errorf("%d of %d records are left", left, len(l.sent))
		}
		return nil
	})
	expectWhole(t, node, s.payers, ends[paidTopic])
}

// expectOnly reads a topic from its start to the last wanted record.
func (s *soak) expectOnly(node *Node, topic string, want []*kgo.Record) {
	consumer := node.Client(kgo.ConsumeTopics(topic))
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	for len(want) > 0 {
		fetches := consumer.PollRecords(ctx, len(want))
		orFail(s.t, fetches.Err())
		for _, got := range fetches.Records() {
			if got.Offset != want[0].Offset || string(got.Value) != string(want[0].Value) {
				s.t.Fatalf("%s has offset %d with %q in place of offset %d", topic, got.Offset, got.Value[300:], want[0].Offset)
			}
			want = want[1:]
		}
	}
}

// expectNoEarlyExpiry fails if retention has removed a record that is too young, and returns the log start offset.
func (s *soak) expectNoEarlyExpiry() (start int64) {
	s.await("list the log start offset", func(ctx context.Context) error {
		starts, err := s.admin.ListStartOffsets(ctx, expiringTopic)
		start = starts[expiringTopic][0].Offset
		return errors.Join(err, starts.Error())
	})
	if sent := s.loads[expiringTopic].sent; start > 0 && time.Since(sent[start-1].Timestamp) < soakRetention {
		s.t.Errorf("offset %d has expired after %v", start-1, time.Since(sent[start-1].Timestamp))
	}
	return start
}

// expectRetention watches the last records of expiringTopic expire.
func (s *soak) expectRetention() {
	s.await("expire all records", func(context.Context) error {
		if start, end := s.expectNoEarlyExpiry(), len(s.loads[expiringTopic].sent); start < int64(end) {
			return fmt.Errorf("the log starts at %d of %d", start, end)
		}
		return nil
	})
}

// expectGroups waits until all groups are at the end of historyTopic.
func (s *soak) expectGroups(admin *kadm.Client) {
	end := int64(len(s.loads[historyTopic].sent))
	s.await("find the groups at the end", func(ctx context.Context) error {
		shared, err := admin.DescribeShareGroupOffsets(ctx, "share")
		at := []int64{shared["share"].Offsets[historyTopic][0].StartOffset}
		for _, group := range []string{"classic", "consumer"} {
			offsets, failed := admin.FetchOffsets(ctx, group)
			at, err = append(at, offsets[historyTopic][0].At), errors.Join(err, failed)
		}
		if err == nil && !slices.Equal(at, []int64{end, end, end}) {
			err = fmt.Errorf("the share, classic and consumer group are at %v of %d", at, end)
		}
		return err
	})
}

func (s *soak) expectSchemas(registry string) {
	for round, id := range s.schemas {
		var got registrySchema
		s.await("read a schema", func(ctx context.Context) error {
			return requestJSON(ctx, registry, fmt.Sprint("/schemas/ids/", id), nil, &got)
		})
		if got.Schema != schemaOf(round) {
			s.t.Errorf("schema %d is %s, want %s", id, got.Schema, schemaOf(round))
		}
	}
}

// checkBucket waits until the idle cluster has uploaded everything and deleted all garbage, and verifies every object.
func (s *soak) checkBucket() {
	s.await("upload all records, and pack them", func(ctx context.Context) error {
		var status view.TierStatus
		err := requestJSON(ctx, s.consoles[survivor], view.PathTier, nil, &status)
		for _, p := range status.Partitions {
			if p.Topic != expiringTopic && p.End != p.HighWatermark || p.Topic == historyTopic && p.Bytes >= p.PlainBytes {
				err = errors.Join(err, fmt.Errorf("%+v", p))
			}
		}
		return err
	})
	s.await("delete all garbage", func(context.Context) error {
		if left := s.garbage(); left != 0 {
			return fmt.Errorf("%d objects are left", left)
		}
		return nil
	})
	s.expectNoBackupGarbage()
	var verified view.Verification
	s.await("verify the bucket", func(ctx context.Context) error {
		return s.firn(ctx, survivor, "tier verify --http --depth data", "", &verified)
	})
	if verified.Objects == 0 || len(verified.Findings) > 0 {
		s.t.Errorf("the verification is %+v", verified)
	}
	s.logf("no garbage is left, and %d objects are verified", verified.Objects)
	s.await("find the cluster healthy", func(ctx context.Context) error {
		return s.firn(ctx, survivor, "cluster health --http", "", nil)
	})
}

// checkRestore kills the cluster, searches its files for erased keys, and restores a node from the bucket.
func (s *soak) checkRestore() {
	t, unsealed := s.t, s.writeUnsealed()
	s.noteDamage()
	for _, node := range s.cluster.Nodes {
		node.Kill()
	}
	dirs := append([]string{s.s3.Dir}, s.cluster.dirs...)
	if kept := string(s.people()[0].Key); len(filesWith(t, kept, dirs...)) == 0 {
		t.Errorf("the search does not find the key %s, which was not erased", kept)
	}
	for _, key := range []int{s.erased[0], s.erased[len(s.erased)/2], s.erased[len(s.erased)-1]} {
		if left := filesWith(t, fmt.Sprint(key), dirs...); len(left) > 0 {
			t.Errorf("the erased key %d is in %v", key, left)
		}
	}

	dir, registry := t.TempDir(), FreeAddress(t)
	s.restoreExactly(dir)
	node := Serve(t, Options{Dir: dir, Login: []kgo.Opt{loginAs("app")}, Set: append(securitySettings(),
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT", "inter.broker.listener.name=PLAINTEXT",
		"firn.object.store="+s.store, "firn.registry.listener="+registry)})
	s.expectRecords(node) // as the user app, so with the restored ACLs
	expectAll(t, node, unsealed)
	s.expectGroups(kadm.NewClient(node.Client()))
	s.expectSchemas(registry)
}
