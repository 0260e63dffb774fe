package main

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// The suites, from the quickest to the slowest.
const (
	gate    = "gate"
	compat  = "compat"
	release = "release"
)

// race is no suite of its own. It marks the tests that also run with the race detector.
const race = "race"

const directive = "//suite:"

// test is a slow test.
type test struct {
	name  string
	suite string // from its directive, or empty
	race  bool
}

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)([^a-z].*)?$`)

// slowTests returns the tests in a directory that `go test` leaves out without the tag integration.
func slowTests(directory string) (tests []test, err error) {
	names, err := filepath.Glob(filepath.Join(directory, "*_test.go"))
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		slow, err := needsTag(name)
		if err != nil {
			return nil, err
		}
		if !slow {
			continue
		}
		found, err := testsIn(name)
		if err != nil {
			return nil, err
		}
		tests = append(tests, found...)
	}
	return tests, nil
}

func needsTag(name string) (bool, error) {
	plain, tagged := build.Default, build.Default
	tagged.BuildTags = []string{"integration"}
	always, err := plain.MatchFile(filepath.Split(name))
	if err != nil || always {
		return false, err
	}
	return tagged.MatchFile(filepath.Split(name))
}

func testsIn(name string) (tests []test, err error) {
	file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, declaration := range file.Decls {
		function, ok := declaration.(*ast.FuncDecl)
		if !ok || function.Recv != nil || function.Name.Name == "TestMain" || !testName.MatchString(function.Name.Name) {
			continue
		}
		found, err := testOf(function)
		if err != nil {
			return nil, err
		}
		tests = append(tests, found)
	}
	return tests, nil
}

func testOf(function *ast.FuncDecl) (test, error) {
	found := test{name: function.Name.Name}
	if function.Doc == nil {
		return found, nil
	}
	for _, line := range function.Doc.List {
		switch suite, isDirective := strings.CutPrefix(line.Text, directive); {
		case !isDirective:
		case suite == race:
			found.race = true
		case slices.Contains([]string{gate, compat, release}, suite):
			found.suite = suite
		default:
			return found, fmt.Errorf("%s names the suite %q: write gate, compat, release or race", found.name, suite)
		}
	}
	return found, nil
}
