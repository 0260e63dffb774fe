package api

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

func TestACLsAreCreatedListedAndDeleted(t *testing.T) {
	n := newTestNode(t, nil)
	n.secure()
	n.expect(apitest.CreateACLs("ALLOW nobody READ TOPIC a", "ALLOW nobody READ TOPIC b 10.0.0.0/99",
		"DENY nobody WRITE TOPIC a", "ALLOW nobody READ GROUP a", "ALLOW alice READ TOPIC a"), kafka.InvalidRequest)
	describe, remove := apitest.Names{}.Request(wire.KeyDescribeACLs), apitest.Names{}.Request(wire.KeyDeleteACLs)
	if listed := n.expect(describe).(*kmsg.DescribeACLsResponse).Resources; len(listed) != 2 || len(listed[0].ACLs)+len(listed[1].ACLs) != 3 {
		t.Errorf("%+v", listed)
	}
	n.expect(&kmsg.DescribeACLsRequest{}, kafka.InvalidRequest)
	tooMany := &kmsg.DeleteACLsRequest{Filters: slices.Repeat(remove.(*kmsg.DeleteACLsRequest).Filters, command.MaxAccessChanges/3+1)}
	n.expect(tooMany, kafka.InvalidRequest)
	if deleted := n.expect(remove).(*kmsg.DeleteACLsResponse).Results[0].MatchingACLs; len(deleted) != 3 || n.meta.Image().ACLCount() != 1 {
		t.Errorf("%+v; %d are left", deleted, n.meta.Image().ACLCount())
	}
}
