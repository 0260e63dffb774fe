package metastore

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/state"
)

func aclsOf(user string) []access.ACL {
	return []access.ACL{{
		Resource: access.Resource{Type: access.Topic, Name: "fli"}, Pattern: access.Prefixed, Principal: "User:" + user,
		Host: "*", Operation: access.Read, Permission: access.Deny,
	}}
}

func credentialsOf(user string) []access.Credential {
	return []access.Credential{{
		User: user, Mechanism: access.ScramSHA256, Iterations: 4096, Salt: []byte{1},
		StoredKey: bytes.Repeat([]byte{2}, 32), ServerKey: bytes.Repeat([]byte{3}, 32),
	}}
}

func quotasOf(user string, value float64) []access.Quota {
	return []access.Quota{{Entity: access.Entity{User: access.Named(user)}, Key: access.ProducerByteRate, Value: value}}
}

// accessChanges give alice one thing of each kind, and take it back.
func accessChanges() [][2]command.Command {
	alice := credentialsOf("alice")
	return [][2]command.Command{
		{command.AlterACLs{Add: aclsOf("alice")}, command.AlterACLs{Remove: aclsOf("alice")}},
		{command.AlterCredentials{First: true, Set: alice}, command.AlterCredentials{Remove: []access.CredentialID{alice[0].ID()}}},
		{command.AlterQuotas{Quotas: quotasOf("alice", 1000)}, command.AlterQuotas{Quotas: quotasOf("alice", 0)}},
	}
}

func TestAccessRulesKeepTheirEncodingAndRefusalsLeaveNoTrace(t *testing.T) {
	db := openState(t, vfs.NewMem())
	defer closeState(t, db)
	m := newMachine(t, db)
	for _, change := range accessChanges() {
		mustApply(t, m, change[0])
	}
	for i, test := range []struct {
		cmd  command.Command
		want kafka.Errno
	}{
		{command.AlterACLs{Add: aclsOf("alice"), Remove: append(aclsOf("bob"), access.ACL{})}, kafka.None},
		{command.AlterACLs{Remove: aclsOf("alice"), Add: append(aclsOf("bob"), access.ACL{})}, kafka.InvalidRequest},
		{command.AlterACLs{Add: slices.Repeat(aclsOf("bob"), command.MaxAccessChanges+1)}, kafka.PolicyViolation},
		{command.AlterCredentials{First: true, Set: credentialsOf("bob")}, kafka.None},
		{command.AlterCredentials{Set: append(credentialsOf("bob"), credentialsOf("")...)}, kafka.UnacceptableCredential},
		{command.AlterCredentials{Remove: []access.CredentialID{
			{User: "alice", Mechanism: access.ScramSHA256}, {User: "alice", Mechanism: access.ScramSHA512},
		}}, kafka.ResourceNotFound},
		{command.AlterQuotas{Quotas: append(quotasOf("alice", 5), quotasOf("bob", -1)...)}, kafka.InvalidRequest},
	} {
		before := m.image.AccessVersion()
		if _, err := apply(m, test.cmd); kafka.CodeOf(err) != test.want || m.image.AccessVersion() != before {
			t.Errorf("command %d: %v, and then\n%s", i, err, describe(m.image))
		}
	}
	expectLoaded(t, db, m.image)
	path, text := filepath.Join("testdata", "state-access.golden"), dumpReplicated(t, db)
	if rewriting() {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	golden, err := os.ReadFile(path)
	if diff := cmp.Diff(string(golden), text); err != nil || diff != "" {
		t.Errorf("the encoding has changed (-golden +now): %v\n%s", err, diff)
	}
}

func TestAccessRulesAreGuardedAgainstTheFirstRelease(t *testing.T) {
	db := openState(t, vfs.NewMem())
	defer closeState(t, db)
	m := newMachine(t, db)
	for _, change := range accessChanges() {
		for i, cmd := range change {
			mustApply(t, m, cmd)
			expectLoaded(t, db, m.image)
			err := db.Space(state.SpaceMetadata).Scan([]byte{keyBrokerConfig}, func(_, value []byte) error {
				_, err := parseRecord("settings", value, (*command.Cursor).Configs) // as that release loads them
				return err
			})
			if rejected := err != nil; rejected != (i == 0) {
				t.Errorf("after %+v: %v", cmd, err)
			}
		}
	}
}
