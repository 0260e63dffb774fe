package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/firnlog/firn/internal/testing/golden"
)

const (
	referencePage = "../../docs/reference/cli.md"
	// referenceMarker ends the hand-written introduction.
	referenceMarker = "<!-- `make references` generates the rest of this page from the help texts in cmd/firn. -->\n"
	// commonFlagUses is the number of commands from which an identical flag is described only once.
	commonFlagUses = 5
	referenceWidth = 120
)

func TestTheCommandReferenceIsCurrent(t *testing.T) {
	golden.CheckPart(t, referencePage, referenceMarker, "", commandReference(rootCommand()))
}

// commandReference returns an index, the common flags, and a section for each command.
func commandReference(root *cobra.Command) string {
	commands := withDescendants(root)
	var page strings.Builder
	page.WriteString("\n## All commands\n\n| Command | Description |\n|---|---|\n")
	uses := map[string]int{}
	common := pflag.NewFlagSet("", pflag.ContinueOnError)
	for _, cmd := range commands {
		path := cmd.CommandPath()
		fmt.Fprintf(&page, "| [`%s`](#%s) | %s |\n", path, strings.ReplaceAll(path, " ", "-"), markdown(cmd.Short))
		cmd.Flags().VisitAll(func(flag *pflag.Flag) {
			uses[flagIdentity(flag)]++
			if uses[flagIdentity(flag)] == commonFlagUses && common.Lookup(flag.Name) == nil {
				common.AddFlag(flag)
			}
		})
	}
	page.WriteString("\n## Common flags\n\nEach command below lists which of these it accepts.\n")
	page.WriteString(codeBlock("text", common.FlagUsagesWrapped(referenceWidth)))
	for _, cmd := range commands {
		writeCommand(&page, cmd, common)
	}
	return page.String()
}

func withDescendants(cmd *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{cmd}
	for _, child := range cmd.Commands() {
		all = append(all, withDescendants(child)...)
	}
	return all
}

func flagIdentity(flag *pflag.Flag) string {
	return fmt.Sprintf("%q", []string{flag.Name, flag.Shorthand, flag.Value.Type(), flag.DefValue, flag.Usage})
}

func writeCommand(page *strings.Builder, cmd *cobra.Command, common *pflag.FlagSet) {
	heading, usage, description := "##", cmd.UseLine(), cmd.Long
	if cmd.HasParent() && cmd.Parent().HasParent() {
		heading = "###"
	}
	if (!cmd.HasAvailableFlags() || !cmd.HasParent()) && cmd.HasSubCommands() {
		usage += " COMMAND"
	}
	if description == "" {
		description = cmd.Short + "."
	}
	fmt.Fprintf(page, "\n%s %s\n\n`%s`", heading, cmd.CommandPath(), usage)
	if len(cmd.Aliases) > 0 {
		fmt.Fprintf(page, " (alias: `%s`)", strings.Join(cmd.Aliases, "`, `"))
	}
	page.WriteString("\n")
	for paragraph := range strings.SplitSeq(description, "\n\n") {
		// Indented lines are a list or table that ends the paragraph.
		prose, indented, hasIndented := strings.Cut("\n"+paragraph, "\n  ")
		if prose != "" {
			page.WriteString(markdown(prose) + "\n")
		}
		if hasIndented {
			page.WriteString(codeBlock("text", "  "+indented))
		}
	}
	page.WriteString(codeBlock("sh", cmd.Example))
	own := pflag.NewFlagSet("", pflag.ContinueOnError)
	var shared []string
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		if other := common.Lookup(flag.Name); other != nil && flagIdentity(other) == flagIdentity(flag) {
			shared = append(shared, "`--"+flag.Name+"`")
		} else {
			own.AddFlag(flag)
		}
	})
	page.WriteString(codeBlock("text", own.FlagUsagesWrapped(referenceWidth)))
	if len(shared) > 0 {
		fmt.Fprintf(page, "\n[Common flags](#common-flags): %s\n", strings.Join(shared, ", "))
	}
}

// codeBlock removes the indentation of help texts. It returns "" for an empty text.
func codeBlock(language, text string) string {
	if text == "" {
		return ""
	}
	text = regexp.MustCompile(`(?m)^  | +$`).ReplaceAllString(strings.TrimRight(text, "\n"), "")
	return "\n```" + language + "\n" + text + "\n```\n"
}

// markdown escapes the characters that Markdown would interpret, except in code spans.
func markdown(text string) string {
	return regexp.MustCompile("`[^`]*`|[\\\\*<|[]").ReplaceAllStringFunc(text, func(match string) string {
		if len(match) > 1 {
			return match
		}
		return `\` + match
	})
}
