package access

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
)

func sampleACL() ACL {
	return ACL{Resource{Topic, "orders"}, Prefixed, "User:alice", Wildcard, Read, Allow}
}

func TestWhatIsNoACL(t *testing.T) {
	if err := sampleACL().Validate(); err != nil {
		t.Fatal(err)
	}
	for words, spoil := range map[string]func(*ACL){
		"resource type ANY":        func(a *ACL) { a.Resource.Type = AnyResource },
		"resource type UNKNOWN":    func(a *ACL) { a.Resource.Type = User + 1 },
		"not MATCH":                func(a *ACL) { a.Pattern = Match },
		"operation ANY":            func(a *ACL) { a.Operation = AnyOperation },
		"ALLOW or DENY":            func(a *ACL) { a.Permission = -1 },
		"requires a resource name": func(a *ACL) { a.Resource.Name = "" },
		ClusterName:                func(a *ACL) { a.Resource.Type = Cluster },
		"User:NAME":                func(a *ACL) { a.Principal = "alice" },
		"at most":                  func(a *ACL) { a.Host = strings.Repeat("x", MaxNameBytes+1) },
	} {
		acl := sampleACL()
		spoil(&acl)
		if err := acl.Validate(); kafka.CodeOf(err) != kafka.InvalidRequest || !strings.Contains(err.Error(), words) {
			t.Errorf("%q is expected, not %v", words, err)
		}
	}
}

func TestOnlyMatchLooksBehindTheNameOfAPattern(t *testing.T) {
	for _, test := range []struct {
		pattern            PatternType
		name               string
		prefixed, wildcard bool
	}{
		{AnyPattern, "orders", true, false}, {AnyPattern, "orders-eu", false, false}, {Literal, "orders", false, false},
		{Literal, "*", false, true}, {Match, "orders-eu", true, true}, {Match, "order", false, true},
	} {
		filter := Filter{Type: Topic, Name: &test.name, Pattern: test.pattern, Operation: Read, Permission: AnyPermission}
		all := sampleACL()
		all.Pattern, all.Resource.Name = Literal, Wildcard
		if filter.Matches(sampleACL()) != test.prefixed || filter.Matches(all) != test.wildcard {
			t.Errorf("%+v does not hold", test)
		}
	}
}

func TestACredentialPrintsWithoutItsKeys(t *testing.T) {
	credential := Credential{"alice", ScramSHA512, 4096, []byte("salt"), []byte("stored"), []byte("server")}
	var line strings.Builder
	slog.New(slog.NewJSONHandler(&line, nil)).Info("", "c", credential)
	const want = "SCRAM-SHA-512 of alice with 4096 iterations"
	if got := fmt.Sprintf("%+v", credential); got != want || !strings.Contains(line.String(), `"c":"`+want+`"`) {
		t.Errorf("%s\n%s", got, line.String())
	}
}
