//go:build integration && long

package process

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
)

// operation is administrative work that repeats, whatever fault is in progress.
type operation struct {
	name   string
	do     func(round int) error
	rounds int // completed; to be read once soak.operating is done
}

// minRounds lets each operation take all its variants, however short the run is.
const minRounds = 2

func (s *soak) startOperations() {
	s.operations = []*operation{
		{name: "reassignment", do: s.reassign}, {name: "undo", do: s.removeAndUndo}, {name: "erasure", do: s.erase},
		{name: "schema", do: s.registerSchema}, {name: "ACL", do: s.grantAndRevoke}, {name: "topic", do: s.useTopic},
		{name: "quota", do: s.changeQuota},
	}
	s.t.Cleanup(s.operating.Wait)
	for i, o := range s.operations {
		// Each period differs from that of the faults, so that faults meet the operation at different steps.
		period := *soakInterval * time.Duration(53+7*i) / 100
		s.operating.Go(func() { s.repeat(o, period) })
	}
}

func (s *soak) repeat(o *operation, period time.Duration) {
	ticks := time.NewTicker(period)
	defer ticks.Stop()
	for ; ; o.rounds++ {
		select {
		case <-s.t.Context().Done():
			return
		case <-s.stopping:
			if o.rounds >= minRounds {
				return
			}
		case <-ticks.C:
		}
		if err := o.do(o.rounds); err != nil {
			if s.t.Context().Err() == nil {
				s.t.Errorf("%s, round %d: %v", o.name, o.rounds, err)
			}
			return
		}
	}
}

func (s *soak) finishOperations() {
	close(s.stopping)
	s.operating.Wait()
	for _, o := range s.operations {
		s.logf("%s: %d rounds", o.name, o.rounds)
	}
	if s.t.Failed() {
		s.t.FailNow()
	}
	orFail(s.t, s.undo(0)) // a paused node may have passed on a removal after its retry was undone
}

// reassign removes a replica in one round, and adds it again as the preferred leader in the next.
func (s *soak) reassign(round int) error {
	replicas := []int32{1, 2, 3, 1, 2}[round/2%3:][1-round%2 : 3]
	return s.until(fmt.Sprint("reassign to ", replicas), func(ctx context.Context) error {
		topics, err := s.admin.ListTopics(ctx, movingTopic)
		now := topics[movingTopic].Partitions[0]
		if err != nil || slices.Equal(now.Replicas, replicas) && len(now.ISR) == len(replicas) {
			return err
		}
		altered, err := s.admin.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{movingTopic: {0: replicas}})
		return errors.Join(fmt.Errorf("the partition is %+v", now), err, altered.Error())
	})
}

// removeAndUndo deletes all records of undoneTopic or the topic itself, while its producer continues.
func (s *soak) removeAndUndo(round int) error {
	err := s.until("delete "+[]string{"records", "the topic"}[round%2], func(ctx context.Context) error {
		if round%2 == 0 {
			deleted, err := s.admin.DeleteRecords(ctx, kadm.Offsets{undoneTopic: {0: {Topic: undoneTopic, At: -1}}})
			if err = errors.Join(err, deleted.Error()); err != nil {
				// A node that was cut off may have forwarded the last deletion after its retry was undone.
				return errors.Join(err, s.undo(round))
			}
			return nil
		}
		return s.deleteTopic(ctx, undoneTopic)
	})
	if err != nil {
		return err
	}
	return s.undo(round)
}

// deleteTopic may be repeated after a lost response.
func (s *soak) deleteTopic(ctx context.Context, topic string) error {
	if _, err := s.admin.DeleteTopic(ctx, topic); !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return err
	}
	return nil
}

// undo brings back undoneTopic and its records. It ends when all nodes have nothing left to undo, since the response
// to a successful undo may be lost, and a node may not know of the removal yet.
func (s *soak) undo(node int) error {
	return s.until("undo", func(ctx context.Context) error {
		node++
		for i := range s.consoles {
			var list view.Undo
			if err := requestJSON(ctx, s.consoles[(node+i)%len(s.consoles)], view.PathUndo, nil, &list); err != nil {
				return err
			}
			var what string
			if slices.ContainsFunc(list.Topics, func(d view.DeletedTopic) bool { return d.Topic == undoneTopic }) {
				what = "topic"
			} else if slices.ContainsFunc(list.Records, func(h view.HiddenRecords) bool { return h.Topic == undoneTopic }) {
				what = "records"
			} else {
				continue
			}
			return errors.Join(errors.New("the list has "+what), s.firn(ctx, node+i, "undo "+what+" --http "+undoneTopic, "", nil))
		}
		starts, err := s.admin.ListStartOffsets(ctx, undoneTopic)
		if start, found := starts.Lookup(undoneTopic, 0); err != nil || !found || start.Err != nil || start.Offset != 0 {
			return fmt.Errorf("there is nothing to undo, but the log start is %+v: %v", start, err)
		}
		return nil
	})
}

// erase erases the newest key of peopleTopic whose records are all acknowledged.
func (s *soak) erase(round int) error {
	var key int
	var erasure view.Erasure
	node := round
	err := s.until("order an erasure", func(ctx context.Context) error {
		acked := int(s.loads[peopleTopic].acked.Load())
		if key == 0 && (personOf(acked) == personOf(0) || slices.Contains(s.erased, personOf(acked)-1)) {
			return errors.New("no further key is complete")
		} else if key == 0 {
			key = personOf(acked) - 1
			s.erased = append(s.erased, key)
		}
		node++
		return s.firn(ctx, node, "erase --http --keys - "+peopleTopic, fmt.Sprintln(key), &erasure)
	})
	if err != nil {
		return err
	}
	return s.until("finish an erasure", func(ctx context.Context) error {
		node++
		err := requestJSON(ctx, s.consoles[node%len(s.consoles)], view.PathErasures+"/"+erasure.ID, nil, &erasure)
		if err == nil && erasure.State != view.ErasureDone {
			err = fmt.Errorf("it is %s, and waits for %q", erasure.State, erasure.Waiting)
		}
		return err
	})
}

// registrySchema is a request or response of the schema registry.
type registrySchema struct {
	ID     int    `json:"id,omitempty"`
	Schema string `json:"schema"`
}

func schemaOf(round int) string {
	return fmt.Sprintf(`{"type":"record","name":"Round%d","fields":[{"name":"n","type":"int"}]}`, round)
}

func (s *soak) registerSchema(round int) error {
	body, err := json.Marshal(registrySchema{Schema: schemaOf(round)})
	if err != nil {
		return err
	}
	var registered registrySchema
	node := round
	err = s.until("register a schema", func(ctx context.Context) error {
		node++
		return requestJSON(ctx, s.registries[node%len(s.registries)], fmt.Sprintf("/subjects/round-%d/versions", round), body, &registered)
	})
	s.schemas = append(s.schemas, registered.ID)
	return err
}

// grantAndRevoke gives the user guest an ACL and removes it, and waits until a node enforces each change.
func (s *soak) grantAndRevoke(round int) error {
	acl := kadm.NewACLs().Allow("User:guest").AllowHosts("*").Topics(historyTopic).Operations(kadm.OpDescribe).
		ResourcePatternType(kadm.ACLPatternLiteral)
	err := s.until("grant access", func(ctx context.Context) error {
		_, err := s.admin.CreateACLs(ctx, acl)
		return errors.Join(err, s.mayDescribe(ctx, "guest", round))
	})
	if err != nil {
		return err
	}
	return s.until("revoke access", func(ctx context.Context) error {
		_, err := s.admin.DeleteACLs(ctx, acl)
		if denied := s.mayDescribe(ctx, "guest", round); !errors.Is(denied, kerr.TopicAuthorizationFailed) {
			return errors.Join(errors.New("guest is not denied"), denied, err)
		}
		return err
	})
}

// mayDescribe requests the metadata of historyTopic from a node, over a new connection.
func (s *soak) mayDescribe(ctx context.Context, user string, node int) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(s.brokers[node%len(s.brokers)]), loginAs(user))
	if err != nil {
		return err
	}
	defer client.Close()
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: new(historyTopic)}}
	response, err := request.RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].ErrorCode)
}

// useTopic creates a topic, writes to it and deletes it for good. Whatever that leaves behind adds up.
func (s *soak) useTopic(round int) error {
	topic := fmt.Sprint("scratch-", round)
	err := s.until("write to a new topic", func(ctx context.Context) error {
		if _, err := s.admin.CreateTopic(ctx, 1, 3, nil, topic); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
		client, err := kgo.NewClient(s.optionsOf("app")...)
		if err != nil {
			return err
		}
		defer client.Close()
		defer context.AfterFunc(ctx, client.Close)() // nothing else ends the wait for a record in flight
		return client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(topic)}).FirstErr()
	})
	if err != nil {
		return err
	}
	return s.until("delete a topic", func(ctx context.Context) error { return s.deleteTopic(ctx, topic) })
}

// quotaChanges are made in each round, so that the metadata is flushed to its tables about every five rounds, and Raft
// takes snapshots and truncates its log within an hour.
const quotaChanges = 1500

// changeQuota writes metadata commands that leave the size of the metadata as it is.
func (s *soak) changeQuota(round int) error {
	for change := range quotaChanges {
		entry := kadm.AlterClientQuotaEntry{
			Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("guest")}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: float64(mebibyte + round*quotaChanges + change)}},
		}
		err := s.until("change a quota", func(ctx context.Context) error {
			altered, err := s.admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{entry})
			if err != nil {
				return err
			}
			return altered[0].Err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
