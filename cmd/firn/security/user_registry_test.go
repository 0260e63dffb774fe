package security

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/firnlog/firn/broker/auth/login"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/vfs"
)

func TestOnlyTheirOwnerReadsTheFirstUsers(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, login.FirstUsersName)
	check := func(err error) {
		t.Helper()
		info, missing := os.Stat(name)
		if err != nil || missing != nil {
			t.Fatal(err, missing)
		}
		if info.Mode().Perm() != 0o600 {
			t.Errorf("the mode is %v", info.Mode())
		}
	}
	if err := vfs.WriteFileAtomic(vfs.OS(), name+vfs.TempSuffix, []byte("left by a crash")); err != nil {
		t.Fatal(err)
	}
	user := access.Credential{User: "a", Mechanism: access.ScramSHA256, Iterations: access.MinIterations}
	check(directory(dir).set(user, "word"))
	check(directory(dir).remove(user))
}
