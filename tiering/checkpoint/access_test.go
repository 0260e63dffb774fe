package checkpoint

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func numberedACL(n int) access.ACL {
	return access.ACL{
		Resource: access.Resource{Type: access.Topic, Name: fmt.Sprint("topic-", n)}, Pattern: access.Literal,
		Principal: "User:alice", Host: "*", Operation: access.Read, Permission: access.Deny,
	}
}

func sampleAccess() *shard {
	return &shard{shardID: shardID{shardOfAccess, 3}, access: Access{
		ACLs: []access.ACL{numberedACL(1)},
		Credentials: []access.Credential{{
			User: "alice", Mechanism: access.ScramSHA512, Iterations: 4096, Salt: []byte{1}, StoredKey: []byte{2},
			ServerKey: []byte{3},
		}},
		Quotas: []access.Quota{{Entity: access.Entity{User: access.Default()}, Key: access.RequestPercentage, Value: 2.5}},
	}}
}

// editACLs adds or removes the ACLs with the numbers below count, and lets an interval pass.
func (w *world) editACLs(count int, edit func(*image.Image, access.ACL) *image.Image) {
	w.change(func(img *image.Image) (*image.Image, image.Delta) {
		for n := range count {
			img = edit(img, numberedACL(n))
		}
		return img, image.Delta{ACLsChanged: true}
	})
	w.pass(w.interval)
}

func TestAChangeOfRightsWritesItsShardAlsoAfterAFailure(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.begin()
		w.editACLs(200, (*image.Image).WithACL)
		shards := len(w.keys(shardPrefix(ours)))
		w.editACLs(201, (*image.Image).WithACL)
		if written := len(w.keys(shardPrefix(ours))) - shards; written != 1 || len(w.read().Access.ACLs) != 201 {
			t.Errorf("%d shards are written, and %d ACLs read", written, len(w.read().Access.ACLs))
		}
		w.fail(func(call objectstoretest.Call) bool { return strings.HasSuffix(call.Key, rootSuffix) })
		w.editACLs(1, withoutACL)
		w.fail(func(objectstoretest.Call) bool { return false })
		w.pass(w.interval)
		if len(w.read().Access.ACLs) != 200 {
			t.Errorf("%d ACLs are read", len(w.read().Access.ACLs))
		}
	})
}

func TestNoCheckpointWithoutRightsStaysBehindThoseWithThem(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		expect := func(want string) {
			t.Helper()
			var guarded []bool
			for _, key := range w.keys(rootPrefix(ours)) {
				root, err := parseRoot(object(t, w.bucket, key))
				must(t, err)
				guarded = append(guarded, root.hasAccess())
			}
			if fmt.Sprint(guarded) != want {
				t.Errorf("the checkpoints have ACLs: %v, want %s", guarded, want)
			}
		}
		w.createTopic(0x20, "events", 1)
		w.begin()
		expect("[false]")
		w.editACLs(1, (*image.Image).WithACL)
		expect("[true true]")
		w.pass(3 * w.interval)
		w.editACLs(1, withoutACL)
		expect("[true true false]")
		if read := w.read(); !read.Access.Empty() || len(read.Topics) != 1 {
			t.Errorf("%+v", read)
		}
	})
}

func withoutACL(img *image.Image, acl access.ACL) *image.Image {
	return img.WithACLChanges([]access.ACL{acl}, nil)
}
