package image

import (
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/firnlog/firn/internal/security/access"
)

func pick[T any](random *rand.Rand, from ...T) T { return from[random.IntN(len(from))] }

func someACL(random *rand.Rand) access.ACL {
	return access.ACL{
		Resource: access.Resource{
			Type: pick(random, access.Topic, access.User),
			Name: pick(random, "*", "a", "ab", "abc", "abd", "ac", "b", "\xff", "\xfe", "a\x00"),
		},
		Pattern: pick(random, access.Literal, access.Prefixed), Principal: pick(random, "User:a", "User:ab", "User:*"),
		Host: "*", Operation: access.Read, Permission: pick(random, access.Allow, access.Deny),
	}
}

func selected(acls iter.Seq[access.ACL], wanted func(access.ACL) bool) (texts []string) {
	for acl := range acls {
		if wanted == nil || wanted(acl) {
			texts = append(texts, acl.String())
		}
	}
	slices.Sort(texts)
	return texts
}

func TestTheIndexOfACLsAgreesWithASet(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	img, set := Empty(), map[access.ACL]bool{}
	expect := func(what any, got iter.Seq[access.ACL], wanted func(access.ACL) bool) {
		t.Helper()
		if got, want := selected(got, nil), selected(maps.Keys(set), wanted); !slices.Equal(got, want) {
			t.Fatalf("%+v: %q, want %q", what, got, want)
		}
	}
	for step := range 2000 {
		acl, before, adds := someACL(random), img, step%1000 < 200 || random.IntN(20) == 0
		img = before.WithACLChanges([]access.ACL{acl}, nil)
		if adds {
			img = before.WithACL(acl)
		}
		expect("the image before", before.ACLs(), nil)
		if same := img.ACLVersion() == before.ACLVersion(); same != (set[acl] == adds) {
			t.Fatalf("step %d: the version stays: %t", step, same)
		}
		set[acl] = true
		if !adds {
			delete(set, acl)
		}
		filter := access.Filter{
			Type: pick(random, access.AnyResource, access.Topic), Name: pick(random, nil, &acl.Resource.Name),
			Pattern:   pick(random, access.AnyPattern, access.Match, access.Literal, access.Prefixed),
			Principal: pick(random, nil, &acl.Principal), Operation: access.AnyOperation, Permission: access.AnyPermission,
		}
		expect(filter, img.FindACLs(filter), filter.Matches)
		expect(acl, img.ACLsOf(acl.Principal, access.Topic), func(a access.ACL) bool {
			return a.Principal == acl.Principal && a.Resource.Type == access.Topic
		})
		for _, rules := range img.RulesOn(nil, acl.Resource) {
			if len(rules.Of(KeyOf("User:a")))+len(rules.Of(KeyOf("User:ab")))+len(rules.Of(KeyOf("User:*"))) == 0 {
				t.Fatalf("step %d: %s has rules without an ACL", step, acl.Resource)
			}
		}
		if img.ACLCount() != len(set) {
			t.Fatalf("step %d: %d ACLs, want %d", step, img.ACLCount(), len(set))
		}
	}
}

// Half of the ACLs are on one topic, and half of them for one user.
func TestAChangeAmongManyACLsCopiesLittle(t *testing.T) {
	numbered := func(n int) access.ACL {
		return access.ACL{
			Resource: access.Resource{Type: access.Topic, Name: fmt.Sprint("topic-", n%2*n)}, Pattern: access.Literal,
			Principal: fmt.Sprint("User:", (1-n%2)*n), Host: "*", Operation: access.Read, Permission: access.Allow,
		}
	}
	const many, changes = 100_000, 100
	img := Empty()
	for n := range many {
		img = img.WithACL(numbered(n))
	}
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	for n := range changes / 2 {
		img = img.WithACL(numbered(many+n)).WithACLChanges([]access.ACL{numbered(many/2 + n)}, nil)
	}
	runtime.ReadMemStats(&after)
	each := (after.TotalAlloc - before.TotalAlloc) / changes
	t.Logf("%d bytes an ACL, %d bytes a change", before.HeapAlloc/many, each)
	if each > 8<<10 || img.ACLCount() != many {
		t.Errorf("a change among %d ACLs allocates %d bytes", img.ACLCount(), each)
	}
}
