package lint

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// levelReaders are the files that may ask about a feature level up to 12. They read what an older release has stored.
var levelReaders = []string{
	// The state machine replays old Raft entries with their original results.
	"metastore/brokers.go", "metastore/ceiling.go", "metastore/deleted.go", "metastore/erasure.go",
	"metastore/hidden.go", "metastore/image/failuredomain.go", "metastore/recover_topic.go", "metastore/restore.go",
	"metastore/rules.go",
	// These know what an old checkpoint lacks.
	"tiering/checkpoint/election.go", "tiering/checkpoint/undo.go", "tiering/restore/ceiling.go",
	"tiering/restore/continue.go", "tiering/restore/plan.go", "tiering/restore/rewind.go",
	"tiering/restore/schemaids.go", "tiering/restore/verdict.go", "node/restore/running.go",
	// These know what old metadata lacks.
	"node/restore/recover_offsets.go", "node/upgrade/migrate.go",
}

// A node serves only at level 12 or above, so any other use of these levels is a branch that never runs.
func TestOnlyReadersOfStoredDataNameOldFeatureLevels(t *testing.T) {
	t.Chdir(root)
	files := sourceFiles(t)
	old, idle := oldLevels(t, files), slices.Clone(levelReaders)
	for _, file := range files {
		if file.isTest || strings.HasPrefix(file.folder, "integration/") || strings.HasSuffix(file.folder, "test") {
			continue
		}
		ast.Inspect(file.syntax, func(node ast.Node) bool {
			selector, ok := node.(*ast.SelectorExpr)
			if !ok || !old[types.ExprString(selector)] {
				return true
			}
			if !slices.Contains(levelReaders, file.name) {
				t.Errorf("%s: %s: every node serves at level 12 or above, so delete the check", file.at(selector),
					types.ExprString(selector))
			}
			idle = slices.DeleteFunc(idle, func(name string) bool { return name == file.name })
			return true
		})
	}
	for _, name := range idle {
		t.Errorf("%s names no old feature level: remove it from levelReaders", name)
	}
}

// oldLevels returns the qualified names of the constants for levels up to 12.
func oldLevels(t *testing.T, files []*sourceFile) map[string]bool {
	t.Helper()
	const stored = "internal/feature/stored.go"
	at := slices.IndexFunc(files, func(file *sourceFile) bool { return file.name == stored })
	if at < 0 {
		t.Fatal(stored, "is missing")
	}
	names := map[string]bool{}
	ast.Inspect(files[at].syntax, func(node ast.Node) bool {
		if spec, ok := node.(*ast.ValueSpec); ok {
			names["feature."+spec.Names[0].Name] = true
		}
		return true
	})
	return names
}
