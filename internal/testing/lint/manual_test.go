package lint

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

// The manual is for operators. Tests belong in docs/internals, and only the table of releases has their commits.
func TestManualNamesNoTestsOrCommits(t *testing.T) {
	t.Chdir(root)
	testName := regexp.MustCompile(`\b(?:Test|Fuzz|Benchmark)[A-Z0-9]\w+`)
	hexWord := regexp.MustCompile(`\b(?:[0-9a-f]{7,12}|[0-9a-f]{40})\b`)
	example := regexp.MustCompile(`^func \w+|\w{8}(?:-\w{4}){3}-\w{12}`) // a user's own test, or a UUID
	releaseRow := regexp.MustCompile(`^\| \d+\.\d+ \| `)
	eachFile(t, func(name string, text []byte) {
		if folder := path.Dir(name); folder != "docs/guides" && folder != "docs/reference" {
			return
		}
		for number, line := range strings.Split(string(text), "\n") {
			line = example.ReplaceAllString(line, "")
			if found := testName.FindString(line); found != "" {
				t.Errorf("%s:%d names the test %s: move that to docs/internals", name, number+1, found)
			}
			if name == "docs/guides/upgrade.md" && releaseRow.MatchString(line) {
				continue
			}
			for _, word := range hexWord.FindAllString(line, -1) {
				if strings.ContainsAny(word, "abcdef") && strings.ContainsAny(word, "0123456789") {
					t.Errorf("%s:%d names the commit %s: use its release from docs/guides/upgrade.md", name, number+1, word)
				}
			}
		}
	})
}

// The image has no authentication by default, and Docker publishes a port on all interfaces unless told otherwise.
func TestManualPublishesContainerPortsOnLoopback(t *testing.T) {
	t.Chdir(root)
	everywhere := regexp.MustCompile(`(?:-p|--publish)[ =]\d+:\d+`)
	eachFile(t, func(name string, text []byte) {
		if found := everywhere.Find(text); found != nil && path.Ext(name) == ".md" {
			t.Errorf("%s has %q: put 127.0.0.1: before the ports", name, found)
		}
	})
}

// The internals have an index of their own, to which the manual's index links.
func TestIndexesListEveryPage(t *testing.T) {
	t.Chdir(root)
	listed := map[string]bool{"docs/README.md": true}
	link := regexp.MustCompile(`\]\(([^)#\s]+)\)`)
	var pages []string
	eachFile(t, func(name string, text []byte) {
		if !strings.HasPrefix(name, "docs/") || path.Ext(name) != ".md" {
			return
		}
		pages = append(pages, name)
		if path.Base(name) == "README.md" {
			for _, found := range link.FindAllStringSubmatch(string(text), -1) {
				listed[path.Join(path.Dir(name), found[1])] = true
			}
		}
	})
	for _, page := range pages {
		if !listed[page] {
			t.Errorf("no index lists %s: add it to docs/README.md, or to the README.md of its folder", page)
		}
	}
}
