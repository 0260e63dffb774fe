//go:build integration

package main

import "testing"

func TestASecuredNodeIsRunWithFirnAlone(t *testing.T) {
	s := startSecured(t)
	t.Run("every command logs in", s.everyCommandLogsIn)
	t.Run("each kind of login works", s.logins)
	t.Run("a client that is not let in learns what to do", s.rejections)
	t.Run("users", s.users)
	t.Run("a command ends when its user is deleted", s.deletedUser)
	t.Run("ACLs", s.acls)
}
