package firn

import (
	"fmt"
	"go/ast"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/broker/wire"
)

// A page that says which test holds a rule must not outlive the test.
func TestPagesNameTestsThatExist(t *testing.T) {
	exists := map[string]bool{}
	for _, file := range sourceFiles(t) {
		for _, decl := range file.syntax.Decls {
			if function, ok := decl.(*ast.FuncDecl); ok {
				exists[function.Name.Name] = true
			}
		}
	}
	named := regexp.MustCompile(`\b(?:Test|Fuzz|Benchmark)[A-Z0-9]\w+`)
	eachFile(t, func(name string, text []byte) {
		if path.Ext(name) != ".md" {
			return
		}
		for _, test := range named.FindAllString(string(text), -1) {
			if !exists[test] {
				t.Errorf("%s names %s, which does not exist", name, test)
			}
		}
	})
}

// The tree of the architecture page names every package, and no folder that is gone.
func TestArchitecturePageNamesEveryPackage(t *testing.T) {
	page, err := os.ReadFile("docs/internals/architecture.md")
	if err != nil {
		t.Fatal(err)
	}
	_, tree, _ := strings.Cut(string(page), "```\nfirn.go")
	tree, _, found := strings.Cut(tree, "```")
	if !found {
		t.Fatal("docs/internals/architecture.md has no tree that begins with firn.go")
	}
	named := map[string]bool{}
	var above []string // the folder that each level is in
	row := regexp.MustCompile(`(?m)^((?:  )*)((?:[a-z/]+/ )+)`)
	for _, cells := range row.FindAllStringSubmatch(tree, -1) {
		above = above[:min(len(cells[1])/2, len(above))]
		parent := path.Join(above...)
		for _, name := range strings.Fields(cells[2]) {
			folder := path.Join(parent, name)
			named[folder] = true
			if _, err := os.Stat(filepath.FromSlash(folder)); err != nil {
				t.Errorf("the tree of docs/internals/architecture.md names a folder that does not exist: %v", err)
			}
		}
		above = append(above, strings.Fields(cells[2])[0])
	}
	missing := map[string]bool{}
	for _, file := range sourceFiles(t) {
		if file.folder != "." && !named[file.folder] && !missing[file.folder] {
			missing[file.folder] = true
			t.Errorf("the tree of docs/internals/architecture.md does not name %s", file.folder)
		}
	}
}

// The page's table of APIs is the one that is served.
func TestProtocolPageListsWhatIsServed(t *testing.T) {
	page, err := os.ReadFile("docs/reference/compatibility.md")
	if err != nil {
		t.Fatal(err)
	}
	var served, written []string
	for _, api := range wire.APIs() {
		served = append(served, fmt.Sprintf("%d %s %d–%d", api.Key, api.Name, api.Min, api.Max))
	}
	row := regexp.MustCompile(`(?m)^\| (\d+) \| (\w+) \| ([\d–]+) \|`)
	for _, cells := range row.FindAllStringSubmatch(string(page), -1) {
		written = append(written, strings.Join(cells[1:], " "))
	}
	if diff := cmp.Diff(served, written); diff != "" {
		t.Errorf("docs/reference/compatibility.md differs from broker/wire/versions.go (-served +written):\n%s", diff)
	}
}

// A link leads to a file, and to a heading of it.
func TestLinksOfPagesLeadSomewhere(t *testing.T) {
	headings := map[string]map[string]bool{}
	pages := map[string]string{}
	heading := regexp.MustCompile(`(?m)^#+ (.+)$`)
	dropped := regexp.MustCompile(`[^\p{L}\p{N}\- _]`)
	eachFile(t, func(name string, text []byte) {
		if path.Ext(name) != ".md" {
			return
		}
		pages[name], headings[name] = string(text), map[string]bool{}
		for _, found := range heading.FindAllStringSubmatch(string(text), -1) {
			anchor := dropped.ReplaceAllString(strings.ToLower(found[1]), "")
			headings[name][strings.ReplaceAll(anchor, " ", "-")] = true
		}
	})
	link := regexp.MustCompile(`\]\(([^)\s]+)\)`)
	for name, text := range pages {
		for _, found := range link.FindAllStringSubmatch(text, -1) {
			target, anchor, _ := strings.Cut(found[1], "#")
			if strings.Contains(target, ":") {
				continue // another site's
			}
			file := name
			if target != "" {
				file = path.Join(path.Dir(name), target)
			}
			if _, err := os.Stat(filepath.FromSlash(file)); err != nil {
				t.Errorf("%s: %s leads nowhere: %v", name, found[1], err)
			} else if known, isPage := headings[file]; isPage && anchor != "" && !known[anchor] {
				t.Errorf("%s: %s has no heading %s", name, file, anchor)
			}
		}
	}
}

// Each row of docs/internals/cases.md names a test, and each test with the id of a row is listed there.
func TestRowsOfTheCatalogueAreHeld(t *testing.T) {
	page, err := os.ReadFile("docs/internals/cases.md")
	if err != nil {
		t.Fatal(err)
	}
	held, count := map[string]string{}, map[string]int{}
	row := regexp.MustCompile(`(?m)^\| ([A-Z]{2})-(\d\d) \| .+? \| (.*)\|$`)
	for _, cells := range row.FindAllStringSubmatch(string(page), -1) {
		id := cells[1] + cells[2]
		if held[id] != "" {
			t.Errorf("%s stands twice in docs/internals/cases.md", id)
		}
		held[id] = cells[3]
		count[cells[1]]++
		if !regexp.MustCompile("`(Test\\w+|\\w+\\.txt)`").MatchString(cells[3]) {
			t.Errorf("%s has no test in docs/internals/cases.md", id)
		}
	}
	want := map[string]int{
		"PR": 6, "PD": 11, "FE": 10, "OF": 14, "ME": 11, "AD": 5, "CL": 10, "CR": 9, "GR": 9, "TX": 10, "MX": 7, "RE": 6, "CO": 8,
		"RP": 6, "CN": 8, "TI": 18, "PF": 4, "EX": 7, "QU": 6, "SE": 10,
	}
	if diff := cmp.Diff(want, count); diff != "" {
		t.Errorf("rows in docs/internals/cases.md (-want +got):\n%s", diff)
	}
	scenarios := map[string]bool{}
	inName := regexp.MustCompile(`(?:_|Test|And|\d)((?:PR|PD|FE|OF|ME|AD|CL|CR|GR|TX|MX|RE|CO|CN|TI|EX|QU|PF)_?\d\d)`)
	listed := func(name string) {
		for _, carried := range inName.FindAllStringSubmatch(name, -1) {
			if id := strings.Replace(carried[1], "_", "", 1); !strings.Contains(held[id], "`"+name+"`") {
				t.Errorf("docs/internals/cases.md does not list %s at row %s", name, id)
			}
		}
	}
	for _, file := range sourceFiles(t) {
		for _, decl := range file.syntax.Decls {
			if function, ok := decl.(*ast.FuncDecl); ok && strings.HasPrefix(function.Name.Name, "Test") {
				listed(function.Name.Name)
			}
		}
	}
	files, err := filepath.Glob("broker/*/testdata/scenarios/*.txt")
	if err != nil {
		t.Fatal(err)
	}
	groups, err := filepath.Glob("broker/group/*/testdata/scenarios/*.txt")
	if err != nil {
		t.Fatal(err)
	}
	files = append(files, groups...)
	for _, file := range files {
		scenarios[filepath.Base(file)] = true
		listed(filepath.Base(file))
	}
	for _, scenario := range regexp.MustCompile("`(\\w+\\.txt)`").FindAllStringSubmatch(string(page), -1) {
		if !scenarios[scenario[1]] {
			t.Errorf("docs/internals/cases.md names %s, which does not exist", scenario[1])
		}
	}
}

// An id in a test's name means nothing to a reader unless a page explains it.
func TestNamesOfTestsHaveOnlyIDsThatTheCatalogueLists(t *testing.T) {
	page, err := os.ReadFile("docs/internals/cases.md")
	if err != nil {
		t.Fatal(err)
	}
	listed := map[string]bool{}
	for _, cells := range regexp.MustCompile(`(?m)^\| ((?:[A-Z]+-\d+,? )+)\|`).FindAllStringSubmatch(string(page), -1) {
		for _, id := range strings.Fields(strings.NewReplacer("-", "", ",", "").Replace(cells[1])) {
			listed[id] = true
		}
	}
	id := regexp.MustCompile(`[A-Z](?:[A-Z]*|[a-z]+)\d+`)
	leading := regexp.MustCompile(`^Test(?:Long)?((?:(?:And)?` + id.String() + `)+)`)
	term := regexp.MustCompile(`^(?:A404|KIP\d+|LZ4|PKCS12|Proto2|S3|UTF8|XXH32)$`) // these only look like ids
	for _, file := range sourceFiles(t) {
		for _, decl := range file.syntax.Decls {
			function, ok := decl.(*ast.FuncDecl)
			if !ok || !leading.MatchString(function.Name.Name) {
				continue
			}
			for _, found := range id.FindAllString(leading.FindStringSubmatch(function.Name.Name)[1], -1) {
				if !listed[found] && !term.MatchString(found) {
					t.Errorf("%s: %s has the id %s, which docs/internals/cases.md does not list: name it after the behaviour",
						file.folder, function.Name.Name, found)
				}
			}
		}
	}
}
