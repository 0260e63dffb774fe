package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/testing/released"
)

// Scripts call these command lines.
func TestReleasedFlagsStay(t *testing.T) {
	flags := map[string]string{}
	leaves(rootCommand(), func(cmd *cobra.Command) {
		flags[cmd.CommandPath()] = strings.Join(append([]string{"command"}, cmd.Aliases...), " ")
		cmd.InheritedFlags() // merges those of the commands above into cmd.Flags()
		cmd.Flags().VisitAll(func(flag *pflag.Flag) {
			value := fmt.Sprintf("%s %q", flag.Value.Type(), flag.DefValue)
			if flag.Value.Type() == "duration" { // DefValue is the spelling for the help
				value = fmt.Sprintf("duration %q", flag.Value)
			}
			if flag.Shorthand != "" {
				value = "-" + flag.Shorthand + " " + value
			}
			flags[cmd.CommandPath()+" --"+flag.Name] = value
		})
	})
	released.Check(t, "flags", flags)
}

// Scripts read what commands print as JSON, of which --format help tells the fields.
func TestReleasedJSONOutputStays(t *testing.T) {
	fields := map[string]string{}
	leaves(rootCommand(), func(cmd *cobra.Command) {
		path := strings.TrimPrefix(cmd.CommandPath(), "firn ")
		got := firn(t, "", append(strings.Fields(path), "--format", cli.FormatHelp)...)
		if got.status == 0 {
			schemaFields("firn "+path+" ", got.out, fields)
		}
	})
	released.Check(t, "command-json", fields)
}

// schemaFields takes what --format help prints apart: a field a line, those of an object between braces. Where a command
// prints documents of several types, their first line names the type.
func schemaFields(command, schema string, into map[string]string) {
	var above []string
	document := ""
	for line := range strings.Lines(schema) {
		line = strings.TrimSpace(line)
		name, kind, isField := strings.Cut(line, ": ")
		switch {
		case line == "{":
			above, document = nil, ""
		case strings.HasPrefix(line, "}"):
			above = above[:max(0, len(above)-1)]
		case !isField:
		case len(above) == 0 && name == `"type"` && strings.HasPrefix(kind, `"`):
			document = strings.Trim(kind, `"`) + ": "
		case strings.HasSuffix(kind, "{"):
			above = append(above, strings.Trim(name, `"`)+strings.TrimSuffix(kind, "{"))
		default:
			into[command+document+strings.Join(append(above, strings.Trim(name, `"`)), ".")] = kind
		}
	}
}
