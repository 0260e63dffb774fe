package link

import (
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// rules parses words such as +alice:read:orders and -*:all:prefix%.
func rules(text string) (all []access.ACL) {
	operations := map[string]access.Operation{
		"read": access.Read, "write": access.Write, "describe": access.Describe, "all": access.All, "action": access.ClusterAction,
	}
	for word := range strings.FieldsSeq(text) {
		parts := strings.Split(word[1:], ":")
		name, prefixed := strings.CutSuffix(parts[2], "%")
		rule := access.ACL{
			Resource: acl.Topic(name), Pattern: access.Literal, Principal: "User:" + parts[0], Host: "*",
			Operation: operations[parts[1]], Permission: access.Allow,
		}
		if prefixed {
			rule.Pattern = access.Prefixed
		}
		if name == "cluster" {
			rule.Resource = acl.Cluster()
		}
		if word[0] == '-' {
			rule.Permission = access.Deny
		}
		all = append(all, rule)
	}
	return all
}

func TestCopiedACLsNeitherLockOutUsersNorWidenPermissions(t *testing.T) {
	for name, c := range map[string]struct {
		open               bool
		ours, theirs, want string
		held               int
	}{
		"DENY first":              {theirs: "+a:read:* -a:read:x", want: "-a:read:x +a:read:*"},
		"the link and brokers":    {theirs: "+link:read:* +broker:action:cluster"},
		"an administrator":        {ours: "+admin:all:cluster", theirs: "-*:all:cluster", held: 1},
		"a super user":            {ours: "+root:all:cluster", theirs: "-*:all:cluster", want: "-*:all:cluster"},
		"an implied operation":    {ours: "+a:read:xy", theirs: "-a:describe:x%", held: 1},
		"unrelated DENYs":         {ours: "+a:read:x", theirs: "-a:write:x -b:read:x -a:read:y%", want: "-a:write:x -b:read:x -a:read:y%"},
		"a DENY on a copied rule": {ours: "+a:read:*", theirs: "+a:read:* -a:read:x", want: "-a:read:x"},
		"a restricted ALLOW":      {ours: "+a:read:x", theirs: "+b:read:* +b:write:* -*:read:x", want: "+b:write:*", held: 2},
		"an unknown operation":    {theirs: "+a:fly:x", held: 1},
		"open resources":          {open: true, theirs: "+a:all:cluster +a:read:* +a:read:ow% +a:read:own +a:read:x", want: "+a:read:x", held: 4},
		"closed resources":        {open: true, ours: "+b:all:cluster +b:read:own", theirs: "+a:all:cluster +a:read:own", want: "+a:all:cluster +a:read:own"},
	} {
		img := image.Empty().WithTopic(&image.Topic{Name: "own", ID: kafka.TopicID{1}})
		for _, rule := range rules(c.ours) {
			img = img.WithACL(rule)
		}
		add, held := planACLs(img, acl.Policy{SuperUsers: []string{"User:root"}, AllowWithoutACL: c.open}, rules(c.theirs), "User:link")
		if !slices.Equal(add, rules(c.want)) || len(held) != c.held {
			t.Errorf("%s: added %v, held back %q", name, add, held)
		}
	}
}
