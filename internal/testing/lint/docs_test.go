package lint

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
	t.Chdir(root)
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

// The tree of the architecture page names the first two levels of every package, and no folder that is gone.
func TestArchitecturePageNamesEveryPackage(t *testing.T) {
	t.Chdir(root)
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
	row := regexp.MustCompile(`(?m)^((?:  )*)((?:[a-z0-9/]+/ )+)`)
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
		levels := strings.Split(file.folder, "/")
		folder := path.Join(levels[:min(len(levels), 2)]...)
		if folder != "." && !named[folder] && !missing[folder] {
			missing[folder] = true
			t.Errorf("the tree of docs/internals/architecture.md does not name %s", folder)
		}
	}
}

// The page's table of APIs is the one that is served.
func TestProtocolPageListsWhatIsServed(t *testing.T) {
	t.Chdir(root)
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
	t.Chdir(root)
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
