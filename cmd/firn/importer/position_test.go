//go:build integration

package importer

import (
	"bytes"
	"regexp"
	"strings"
	"testing"

	"github.com/firnlog/firn/cmd/firn/group"
)

func TestPositionsShareALineAndHaveNoLag(t *testing.T) {
	u := newUser(t)
	save(t, "a.jsonl", "{\"a\":1}\n")
	u.firn("topic create t --partitions 1", 0)
	u.firn("import t a.jsonl --id first", 0)
	u.firn("import t a.jsonl --id second", 0)
	run := func(args ...string) string {
		var out bytes.Buffer
		command := group.Command()
		command.SetArgs(args)
		command.SetOut(&out)
		if err := command.ExecuteContext(t.Context()); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	if list := run("list"); strings.Count(list, namePrefix) != 1 || !strings.Contains(list, "2 groups with positions") {
		t.Error(list)
	}
	name := regexp.MustCompile(namePrefix + `[\w-]+`).FindString(run("list", "-f", "json"))
	if described := run("describe", name); !strings.Contains(described, "lag 0\n") {
		t.Error(described)
	}
}
