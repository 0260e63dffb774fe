package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

var (
	// advisedCommand matches a command between backticks, on an indented line of an example, or with a flag.
	advisedCommand = regexp.MustCompile("(?m)(?:`|^ +|\\| )firn ([^`|>;#\n]*)|\\bfirn ((?:\\w+ ){1,2}(?:%s )?-[^`|>;#\n]*)")
	advisedFlag    = regexp.MustCompile(`(?:^|[\s(,` + "`" + `])--([a-z][a-z0-9-]*[a-z0-9])(?:$|[^%\w-])`)
	// otherProgram matches a text whose flags may belong to another program.
	otherProgram = regexp.MustCompile(`\b(gcloud|az storage|aws \w+|kafka-[a-z-]+(\.sh)? --|input-topics)`)
	quotedWord   = regexp.MustCompile(`'[^']*'`)
	commandWord  = regexp.MustCompile(`^[a-z][a-z0-9-]*$`)
)

// textOf returns the value of a string expression, with %s for each part that is not a literal.
func textOf(expr ast.Expr) string {
	if sum, ok := expr.(*ast.BinaryExpr); ok && sum.Op == token.ADD {
		return textOf(sum.X) + textOf(sum.Y)
	}
	if literal, ok := expr.(*ast.BasicLit); ok && literal.Kind == token.STRING {
		text, _ := strconv.Unquote(literal.Value)
		return text
	}
	return "%s"
}

// eachText calls visit with the strings of the product's source files.
func eachText(t *testing.T, visit func(place, text string)) {
	files := token.NewFileSet()
	err := filepath.WalkDir("../..", func(name string, entry fs.DirEntry, err error) error {
		switch base := filepath.Base(name); {
		case err != nil:
			return err
		case entry.IsDir() && name != "../.." &&
			(base[0] == '.' || slices.Contains([]string{"integration", "testdata", "node_modules"}, base)):
			return fs.SkipDir
		case !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		folded := map[ast.Node]bool{}
		ast.Inspect(file, func(node ast.Node) bool {
			sum, isSum := node.(*ast.BinaryExpr)
			if isSum = isSum && sum.Op == token.ADD; isSum {
				folded[sum.X], folded[sum.Y] = true, true
			}
			if _, isLiteral := node.(*ast.BasicLit); (isSum || isLiteral) && !folded[node] {
				visit(files.Position(node.Pos()).String(), textOf(node.(ast.Expr)))
			}
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// checkCommand returns an error if the words after "firn" name a command or flag that does not exist.
func checkCommand(cmd *cobra.Command, line string) error {
	line, _, _ = strings.Cut(line, " or ")
	words := strings.Fields(quotedWord.ReplaceAllString(line, "QUOTED"))
	for ; len(words) > 0 && cmd.HasSubCommands() && commandWord.MatchString(words[0]); words = words[1:] {
		children := cmd.Commands()
		at := slices.IndexFunc(children, func(c *cobra.Command) bool { return c.Name() == words[0] || c.HasAlias(words[0]) })
		if at < 0 && strings.Contains(cmd.Use, " TOPIC") {
			break
		}
		if at < 0 {
			return fmt.Errorf("%s has no command %s", cmd.CommandPath(), words[0])
		}
		cmd = children[at]
	}
	if cmd.HasSubCommands() && len(words) > 0 && words[0][0] == '%' { // the subcommand is a variable
		return nil
	}
	cmd.InitDefaultHelpFlag()
	for _, word := range words {
		word, _, _ = strings.Cut(strings.Trim(word, "[],."), "=")
		name := strings.TrimLeft(word, "-")
		switch {
		case name == word || !commandWord.MatchString(strings.ToLower(name)):
		case word[1] == '-' && cmd.Flag(name) == nil, word[1] != '-' && cmd.Flags().ShorthandLookup(name[:1]) == nil:
			return fmt.Errorf("%s has no flag %s", cmd.CommandPath(), word)
		}
	}
	return nil
}

func TestAdviceNamesOnlyCommandsAndFlagsThatExist(t *testing.T) {
	root, commands := rootCommand(), 0
	root.InitDefaultHelpCmd()
	root.InitDefaultHelpFlag()
	root.InitDefaultCompletionCmd()
	all := withDescendants(root)
	eachText(t, func(place, text string) {
		for _, match := range advisedCommand.FindAllStringSubmatch(text, -1) {
			commands++
			if err := checkCommand(root, match[1]+match[2]); err != nil {
				t.Errorf("%s: %s: %v", place, match[0], err)
			}
		}
		for _, match := range advisedFlag.FindAllStringSubmatch(text, -1) {
			has := func(cmd *cobra.Command) bool { return cmd.Flag(match[1]) != nil }
			if strings.Contains(text, " ") && !slices.ContainsFunc(all, has) && !otherProgram.MatchString(text) {
				t.Errorf("%s: no command has the flag --%s", place, match[1])
			}
		}
	})
	if commands < 200 {
		t.Errorf("only %d commands were found", commands)
	}
	for _, wrong := range []string{"topik list", "topic lisst", "topic list --nothing", "export run PLAN -Z"} {
		if checkCommand(root, wrong) == nil {
			t.Errorf("`firn %s` is accepted", wrong)
		}
	}
}
