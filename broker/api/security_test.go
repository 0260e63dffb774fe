package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

// TestF13QuotasAreCheckedAndRefused with the codes of Apache Kafka 4.4, but for those that it would keep.
func TestF13QuotasAreCheckedAndRefused(t *testing.T) {
	n := newTestNode(t, nil)
	name := "a"
	of := func(kinds ...string) (entity []kmsg.AlterClientQuotasRequestEntryEntity) {
		for _, kind := range kinds {
			entity = append(entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: kind, Name: &name})
		}
		return entity
	}
	set := func(key string) kmsg.AlterClientQuotasRequestEntryOp {
		return kmsg.AlterClientQuotasRequestEntryOp{Key: key, Value: 1}
	}
	removal := kmsg.AlterClientQuotasRequestEntryOp{Key: "producer_byte_rate", Remove: true}
	for _, test := range []struct {
		name   string
		entity []kmsg.AlterClientQuotasRequestEntryEntity
		ops    []kmsg.AlterClientQuotasRequestEntryOp
		want   kafka.Errno
	}{
		{"a good one", of("user", "client-id"), []kmsg.AlterClientQuotasRequestEntryOp{set("producer_byte_rate")},
			kafka.UnsupportedVersion},
		{"one of an address", of("ip"), []kmsg.AlterClientQuotasRequestEntryOp{set("connection_creation_rate")},
			kafka.UnsupportedVersion},
		{"one that is not an address's", of("ip"), []kmsg.AlterClientQuotasRequestEntryOp{set("producer_byte_rate")},
			kafka.InvalidRequest},
		{"an unknown one", of("user"), []kmsg.AlterClientQuotasRequestEntryOp{set("x")}, kafka.InvalidRequest},
		{"one of nobody", nil, []kmsg.AlterClientQuotasRequestEntryOp{removal}, kafka.InvalidRequest},
		{"one of a planet", of("planet"), []kmsg.AlterClientQuotasRequestEntryOp{removal}, kafka.InvalidRequest},
		{"one that is taken back", of("user"), []kmsg.AlterClientQuotasRequestEntryOp{removal}, kafka.None},
		{"one that is set and taken back", of("user"),
			[]kmsg.AlterClientQuotasRequestEntryOp{set("producer_byte_rate"), removal}, kafka.InvalidRequest},
	} {
		req := kmsg.NewPtrAlterClientQuotasRequest()
		req.Entries = []kmsg.AlterClientQuotasRequestEntry{{Entity: test.entity, Ops: test.ops}}
		got := ask[*kmsg.AlterClientQuotasResponse](n, req, 1).Entries[0]
		if kafka.Errno(got.ErrorCode) != test.want || len(got.Entity) != len(test.entity) {
			t.Errorf("%s: %v, want %v", test.name, kafka.Errno(got.ErrorCode), test.want)
		}
	}
}

func TestSE05UsersAreCheckedOneByOne(t *testing.T) {
	n := newTestNode(t, nil)
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	deletion := func(name string, mechanism int8) {
		req.Deletions = append(req.Deletions, kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: name, Mechanism: mechanism})
	}
	deletion("gone", 1)
	deletion("", 1)
	deletion("odd", 9)
	deletion("twice", 1)
	for name, iterations := range map[string]int32{"new": 16384, "weak": 4095, "slow": 16385, "least": 1, "most": 1<<31 - 1, "twice": 4096} {
		req.Upsertions = append(req.Upsertions, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			Name: name, Mechanism: 2, Iterations: iterations, Salt: []byte("salt"), SaltedPassword: []byte("hash"),
		})
	}
	want := map[string]kafka.Errno{
		"gone": kafka.ResourceNotFound, "": kafka.UnacceptableCredential, "odd": kafka.UnsupportedSASLMechanism,
		"twice": kafka.DuplicateResource, "new": kafka.None, "weak": kafka.UnacceptableCredential,
		"slow": kafka.UnacceptableCredential, "least": kafka.UnacceptableCredential, "most": kafka.UnacceptableCredential,
	}
	got := ask[*kmsg.AlterUserSCRAMCredentialsResponse](n, req, 0).Results
	if len(got) != len(want) {
		t.Errorf("%d answers for %d users", len(got), len(want))
	}
	for _, result := range got {
		if kafka.Errno(result.ErrorCode) != want[result.User] || (deref(result.ErrorMessage) == "") != (result.User == "new") {
			t.Errorf("user %q: %v, want %v", result.User, kafka.Errno(result.ErrorCode), want[result.User])
		}
	}
}
