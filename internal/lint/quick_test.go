package lint

import (
	"go/ast"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// needNoTests are the packages that only declare types and constants, and those that only tests use.
const needNoTests = "broker/group/machine internal/feature internal/thresholds " +
	"integration/... internal/breakage broker/api/apitest internal/keystore/certtest metastore/image/imagetest " +
	"table/catalog/catalogtest table/typed/typedtest tiering/objectstore/objectstoretest"

// testsOnBehalf maps a package to others that have no tests of their own, because its quick tests run them. Confirm a new
// entry with `go test -coverpkg`.
var testsOnBehalf = map[string]string{
	"admin/registry":       "internal/schema/subjectname",
	"broker/group":         "broker/group/membership broker/group/share",
	"broker/group/streams": "internal/streamsinfo",
	"cmd/firn": "cmd/firn/acl cmd/firn/broker cmd/firn/profile cmd/firn/quota cmd/firn/security cmd/firn/undo " +
		"tiering/indexer",
	"integration": "admin/groups admin/security admin/warehouse cluster/link/latest tiering/convert",
	"internal/schema/format": "internal/schema/avroschema internal/schema/compat internal/schema/jsonschema " +
		"internal/schema/jsontree internal/schema/protoschema",
	"internal/settings": "internal/spelling",
	"node":              "admin/erasure admin/undo admin/view/syntax node/selfcheck",
	"node/config":       "internal/properties",
	"tiering":           "tiering/repack tiering/verify",
	"tiering/index":     "internal/skip",
}

// slowTags matches the build constraint of a file that a plain `go test` leaves out.
var slowTags = regexp.MustCompile(`(?m)^//go:build.*[ (](integration|long|release)\b`)

func TestEveryPackageHasQuickTests(t *testing.T) {
	t.Chdir(root)
	quick := map[string]bool{}
	for _, file := range sourceFiles(t) {
		if file.isTest && !file.isSlow && slices.ContainsFunc(file.syntax.Decls, isTestFunc) {
			quick[file.folder] = true
		}
	}
	tested := maps.Clone(quick)
	for tester, folders := range testsOnBehalf {
		for folder := range strings.FieldsSeq(folders) {
			tested[folder] = tested[folder] || quick[tester]
		}
	}
	for _, file := range sourceFiles(t) {
		if !tested[file.folder] && !matches(needNoTests, file.folder) {
			t.Errorf("`go test ./...` runs no test of %s: add one in a file without a build tag", file.folder)
			tested[file.folder] = true // report it once
		}
	}
}

func isTestFunc(declaration ast.Decl) bool {
	function, ok := declaration.(*ast.FuncDecl)
	return ok && function.Recv == nil && strings.HasPrefix(function.Name.Name, "Test") && function.Name.Name != "TestMain"
}
