package lint

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// root is the repository's directory. Each test changes to it: go test would not notice a change in TestMain, and
// would cache results although files have changed.
const root = "../../.."

// Whatever is wrong in one of our files shows in the same few calls.
var forbidden = []struct {
	call   string
	except func(file *sourceFile) bool // nil: nobody
	reason string
}{
	{call: "time.Sleep", except: inBubble, reason: "wait for what happens; sleep in a synctest bubble only"},
	{call: "slog.Default", reason: "a logger is handed in"},
	{call: "slog.SetDefault", reason: "a logger is handed in"},
	{call: "http.DefaultClient", reason: "a client is made where its time-outs are known"},
	{call: "http.DefaultTransport", except: isTest, reason: "a transport is made where its time-outs are known"},
	{call: "prometheus.DefaultRegisterer", reason: "a registry is handed in"},
	{call: "log.Print", reason: "log with the slog.Logger that was handed in"},
	{call: "log.Printf", reason: "log with the slog.Logger that was handed in"},
	{call: "log.Println", reason: "log with the slog.Logger that was handed in"},
	{call: "log.Fatal", reason: "return an error; only main ends the process"},
	{call: "log.Fatalf", reason: "return an error; only main ends the process"},
	{call: "os.Exit", except: isCommand, reason: "return an error; only main ends the process"},
}

func isTest(file *sourceFile) bool    { return file.isTest }
func isCommand(file *sourceFile) bool { return file.syntax.Name.Name == "main" || file.isTest }

func inBubble(file *sourceFile) bool { return file.isTest && file.bubbles }

func TestSourceKeepsToTheRules(t *testing.T) {
	t.Chdir(root)
	for _, file := range sourceFiles(t) {
		ast.Inspect(file.syntax, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.FuncDecl:
				if node.Name.Name == "init" && node.Recv == nil {
					t.Errorf("%s: func init: nothing happens because a package is imported", file.at(node))
				}
			case *ast.SelectorExpr:
				file.checkSelector(t, node)
			case *ast.IfStmt:
				file.checkHead(t, node.Init, node.Cond)
			case *ast.SwitchStmt:
				file.checkHead(t, node.Init, node.Tag, node.Body)
			case *ast.TypeSwitchStmt:
				file.checkHead(t, node.Init, node.Assign, node.Body)
			}
			return true
		})
	}
}

func (f *sourceFile) checkSelector(t *testing.T, selector *ast.SelectorExpr) {
	t.Helper()
	pkg, ok := selector.X.(*ast.Ident)
	if !ok {
		return
	}
	call := pkg.Name + "." + selector.Sel.Name
	for _, rule := range forbidden {
		if rule.call == call && (rule.except == nil || !rule.except(f)) {
			t.Errorf("%s: %s: %s", f.at(selector), call, rule.reason)
		}
	}
}

// checkHead checks the statement in the head of an if or a switch, where readers expect only what the decision needs.
func (f *sourceFile) checkHead(t *testing.T, head ast.Stmt, decision ...ast.Node) {
	t.Helper()
	if head == nil {
		return
	}
	if assignment, ok := head.(*ast.AssignStmt); ok {
		isUsed := func(left ast.Expr) bool { return uses(decision, left) }
		if assignment.Tok == token.DEFINE || slices.ContainsFunc(assignment.Lhs, isUsed) {
			return
		}
	}
	t.Errorf("%s: the condition does not use this statement: give it a line of its own", f.at(head))
}

// uses reports whether an expression occurs in one of the nodes, which may be nil.
func uses(nodes []ast.Node, wanted ast.Expr) bool {
	text := types.ExprString(wanted)
	for _, outer := range nodes {
		if outer == nil || text == "_" {
			continue
		}
		for node := range ast.Preorder(outer) {
			if expression, ok := node.(ast.Expr); ok && types.ExprString(expression) == text {
				return true
			}
		}
	}
	return false
}

// flakyDefect has the only test of an open defect that may be skipped: it fails in one run of seventy.
const flakyDefect = "integration/replication/failover_test.go"

// A skipped test notices neither a fix nor a second fault. Any skip that depends on no condition counts as one for a
// defect, whatever its message.
func TestOpenDefectsAreNotSkipped(t *testing.T) {
	t.Chdir(root)
	for _, file := range sourceFiles(t) {
		skips := defectSkips(file.syntax)
		if !file.isTest || file.folder == "internal/testing/defect" || file.name == flakyDefect && len(skips) == 1 {
			continue
		}
		for _, skip := range skips {
			t.Errorf("%s: run this test as an expected failure, with Expect of internal/testing/defect", file.at(skip))
		}
	}
}

// defectSkips returns the calls of Skip that mention a defect or are outside any if or switch.
func defectSkips(file *ast.File) (skips []ast.Node) {
	ast.PreorderStack(file, nil, func(node ast.Node, stack []ast.Node) bool {
		call, ok := node.(*ast.CallExpr)
		if !ok || !skipMethod.MatchString(types.ExprString(call.Fun)) {
			return true
		}
		conditional := slices.ContainsFunc(stack, func(outer ast.Node) bool {
			_, isIf := outer.(*ast.IfStmt)
			_, isCase := outer.(*ast.CaseClause)
			return isIf || isCase
		})
		if !conditional || strings.Contains(types.ExprString(call), "defect") {
			skips = append(skips, call)
		}
		return true
	})
	return skips
}

var skipMethod = regexp.MustCompile(`^(\w+\.)?(t|T|tb)\.Skip(f|Now)?$`)

// Nothing in the repository tells where it was written, and nothing waits in a comment to be done.
var foreign = regexp.MustCompile(`(?:^|[\s"'(=])/(?:home|root|Users|work)/\w|\b(?:TODO|FIXME|XXX)\b`)

func TestTextsNameNoMachineAndNoUnfinishedWork(t *testing.T) {
	t.Chdir(root)
	kinds := []string{".go", ".md", ".yml", ".yaml", ".xml", ".txt", ".py", ".java", ".sh", ".mod", ".mk", ""}
	eachFile(t, func(name string, text []byte) {
		if name == "internal/testing/lint/source_test.go" || !slices.Contains(kinds, path.Ext(name)) {
			return
		}
		for number, line := range strings.Split(string(text), "\n") {
			if found := foreign.FindString(line); found != "" {
				t.Errorf("%s:%d: %q", name, number+1, found)
			}
		}
	})
}

// sourceFile is a Go file of the module.
type sourceFile struct {
	name   string // from the root
	folder string
	isTest bool
	// bubbles says that tests of the folder run in fake time; which of their helpers do cannot be told from here.
	bubbles bool
	set     *token.FileSet
	syntax  *ast.File
}

func (f *sourceFile) at(node ast.Node) token.Position { return f.set.Position(node.Pos()) }

func (f *sourceFile) imports() []string {
	var paths []string
	for _, spec := range f.syntax.Imports {
		if imported, err := strconv.Unquote(spec.Path.Value); err == nil {
			paths = append(paths, imported)
		}
	}
	return paths
}

// sourceFiles parses the module's files in this process. A test that asked the go command instead would be answered
// from the test cache after another package had changed.
func sourceFiles(t *testing.T) []*sourceFile {
	t.Helper()
	if parsedFiles == nil {
		parsedFiles = parseSourceFiles(t)
	}
	return parsedFiles
}

// parsedFiles saves each test two seconds. The tests that use it do not run in parallel.
var parsedFiles []*sourceFile

func parseSourceFiles(t *testing.T) []*sourceFile {
	t.Helper()
	var files []*sourceFile
	set := token.NewFileSet()
	eachFile(t, func(name string, text []byte) {
		if path.Ext(name) != ".go" {
			return
		}
		syntax, err := parser.ParseFile(set, name, text, parser.SkipObjectResolution)
		if err != nil {
			t.Error(err)
			return
		}
		files = append(files, &sourceFile{
			name: name, folder: path.Dir(name), isTest: strings.HasSuffix(name, "_test.go"), set: set, syntax: syntax,
		})
	})
	if len(files) == 0 {
		t.Fatal("no Go files were found")
	}
	bubbles := map[string]bool{}
	for _, file := range files {
		if file.isTest && slices.ContainsFunc(file.imports(), func(imported string) bool {
			return imported == "testing/synctest" || imported == modulePath+"/integration/testbed"
		}) {
			bubbles[file.folder] = true
		}
	}
	for _, file := range files {
		file.bubbles = bubbles[file.folder]
	}
	return files
}

// eachFile visits the module's files. What is hidden, made by a build or a run, or a module of its own is left out.
func eachFile(t *testing.T, visit func(name string, text []byte)) {
	t.Helper()
	err := filepath.WalkDir(".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case !entry.IsDir():
			text, err := os.ReadFile(name)
			if err == nil {
				visit(filepath.ToSlash(name), text)
			}
			return err
		case name == ".":
			return nil
		case name == "bin", name == "firn-data", name == "firn-dev", entry.Name() == "testdata", strings.HasPrefix(entry.Name(), "."):
			return fs.SkipDir
		}
		if _, err := os.Stat(filepath.Join(name, "go.mod")); !errors.Is(err, fs.ErrNotExist) {
			return fs.SkipDir
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
