package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/firnlog/firn/internal/human"
)

// maxSuggestions limits the alternatives in one error message.
const maxSuggestions = 3

// commandSynonyms returns the commands that a word from another program may mean, the most likely first. Each is a path
// below the command at which the word was typed.
func commandSynonyms(word string) []string {
	for words, meant := range map[string]string{
		"run start server up":                      "serve,execute",
		"tail cat read fetch subscribe consumer":   "consume",
		"write send publish producer":              "produce",
		"load ingest":                              "import",
		"ls list":                                  "list,ls,topic list,group list",
		"status info":                              "status,describe,cluster status",
		"show get describe inspect view":           "describe,get,status,list,ls,topic describe,group describe",
		"cost costs price size sizes du":           "usage,tier usage,describe",
		"reset reset-offsets rewind":               "seek,group seek",
		"lag offsets members":                      "describe,group describe",
		"create add new register":                  "create,add,set,topic create",
		"delete remove rm del drop":                "delete,remove,drop,unregister,topic delete",
		"alter edit update set config configs":     "alter,config,set,topic alter",
		"add-partitions alter-config":              "alter",
		"truncate purge":                           "trim,topic trim",
		"consumer-group consumer-groups consumers": "group",
		"transaction transactions":                 "txn",
		"registry schema-registry":                 "schema",
		"node nodes":                               "broker",
		"storage bucket":                           "tier",
		"mirror":                                   "link",
		"decommission":                             "drain,broker drain",
		"rebalance balance reassign-partitions":    "reassign",
		"undelete":                                 "undo",
		"flush sync":                               "upload,tier upload",
		"perf perf-test":                           "bench",
		"debug bundle diagnostics support":         "diagnose",
		"context contexts":                         "profile",
		"cluster-config cluster-settings":          "broker config",
	} {
		if slices.Contains(strings.Fields(words), word) {
			return strings.Split(meant, ",")
		}
	}
	return nil
}

// unknownCommand returns the error for arguments that name no subcommand of parent.
func unknownCommand(parent *cobra.Command, args []string) error {
	var paths []string
	for _, cmd := range guessCommands(parent, args) {
		if cmd.Parent() == parent {
			paths = append(paths, cmd.Name())
		} else {
			paths = append(paths, "`"+cmd.CommandPath()+"`")
		}
	}
	return UsageError(parent, fmt.Errorf("unknown command %q%s", args[0], didYouMean(paths)))
}

func didYouMean(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return "; did you mean " + strings.Join(names[:min(len(names), maxSuggestions)], " or ") + "?"
}

// guessCommands returns the commands that args most likely mean. It prefers a meaning to a similar spelling, and the
// subcommands of parent to other commands.
func guessCommands(parent *cobra.Command, args []string) []*cobra.Command {
	word := strings.ToLower(args[0])
	words := append(strings.Split(word, "-"), args[1:]...)
	if len(words) > 1 { // as in "create topic", "list-topics" or "topic-create"
		for _, pair := range [][2]string{{words[1], words[0]}, {words[0], words[1]}} {
			if group := bySynonym(parent, strings.TrimSuffix(pair[0], "s")); len(group) == 1 {
				if found := bySynonym(group[0], pair[1]); len(found) > 0 {
					return found
				}
			}
		}
	}
	if found := bySynonym(parent, word); len(found) > 0 {
		return found
	}
	if found := named(parent, word); len(found) > 0 {
		return found
	}
	if found := bySpelling(parent, word); len(found) > 0 {
		return found
	}
	if parent.HasParent() {
		for _, phrase := range []string{parent.Name() + "-" + word, word} {
			if found := bySynonym(parent.Root(), phrase); len(found) > 0 {
				return found
			}
		}
		return named(parent.Root(), word)
	}
	return nil
}

// bySynonym returns the subcommand of parent that word names or is a synonym of. If there is none, it returns the
// deeper commands of which word is a synonym.
func bySynonym(parent *cobra.Command, word string) (deeper []*cobra.Command) {
	for _, path := range append([]string{word}, commandSynonyms(word)...) {
		switch found := subcommand(parent, path); {
		case found == nil:
		case found.Parent() == parent:
			return []*cobra.Command{found}
		default:
			deeper = append(deeper, found)
		}
	}
	return deeper
}

// subcommand returns the visible command at a path below cmd, or nil.
func subcommand(cmd *cobra.Command, path string) *cobra.Command {
	for name := range strings.SplitSeq(path, " ") {
		children := cmd.Commands()
		i := slices.IndexFunc(children, func(c *cobra.Command) bool { return c.Name() == name && !c.Hidden })
		if i < 0 {
			return nil
		}
		cmd = children[i]
	}
	return cmd
}

// named returns the visible commands with a name, at any depth below parent.
func named(parent *cobra.Command, name string) (found []*cobra.Command) {
	for _, child := range parent.Commands() {
		if child.Hidden {
			continue
		}
		if child.Name() == name || child.HasAlias(name) {
			found = append(found, child)
		}
		found = append(found, named(child, name)...)
	}
	return found
}

func bySpelling(parent *cobra.Command, word string) (found []*cobra.Command) {
	var names []string
	for _, child := range parent.Commands() {
		if !child.Hidden {
			names = append(names, child.Name())
		}
	}
	for _, name := range similar(word, names) {
		found = append(found, subcommand(parent, name))
	}
	return found
}

// similar returns the names that word misspells or, failing that, abbreviates or extends. A short word may have only
// one typo, because two would turn it into any other short word.
func similar(word string, names []string) []string {
	edits := 1
	if len(word) > 5 {
		edits = 2
	}
	if nearest := human.NearestNames(word, names, edits); len(nearest) > 0 {
		return nearest
	}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return len(word) < 3 ||
			!strings.HasPrefix(name, word) && !strings.HasSuffix(name, "-"+word) && !strings.HasPrefix(word, name+"-")
	})
}

// flagSynonyms returns the flags that a name from another program may mean, the most likely first.
func flagSynonyms(name string) []string {
	for names, meant := range map[string]string{
		"bootstrap-servers broker-list bootstrap server servers host": "brokers",
		"from start after":                "since",
		"to end before":                   "until",
		"max-messages count limit":        "num,records",
		"output json":                     "format",
		"config add-config override set":  "config,set,command-config",
		"delete-config unset":             "delete",
		"tail":                            "follow",
		"rf replication":                  "replicas",
		"to-earliest to-latest to-offset": "to",
		"file":                            "input",
		"details detailed long wide":      "details,lag",
	} {
		if slices.Contains(strings.Fields(names), name) {
			return strings.Split(meant, ",")
		}
	}
	return nil
}

// FlagError is the root command's handler for flags that cannot be parsed. It suggests what an unknown flag may mean.
func FlagError(cmd *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return UsageError(cmd, err)
	}
	if args := cmd.Flags().Args(); len(args) > 0 && cmd.Annotations[groupAnnotation] != "" {
		return unknownCommand(cmd, args) // the flag is unknown only because the command is
	}
	name := unknown.GetSpecifiedName()
	if letters := unknown.GetSpecifiedShortnames(); letters != "" { // perhaps a long flag with one dash
		if name, _, _ = strings.Cut(letters, "="); len(name) == 1 {
			return UsageError(cmd, err)
		}
	}
	return UsageError(cmd, fmt.Errorf("%w%s", err, flagAdvice(cmd, name)))
}

// flagAdvice returns the end of the error message for an unknown flag, or "".
func flagAdvice(cmd *cobra.Command, name string) string {
	var names []string
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		if !flag.Hidden {
			names = append(names, flag.Name)
		}
	})
	for _, meant := range flagSynonyms(name) {
		if slices.Contains(names, meant) {
			return didYouMean([]string{"--" + meant})
		}
	}
	for _, setter := range []string{"set", "config"} {
		if strings.Contains(name, ".") && slices.Contains(names, setter) {
			return didYouMean([]string{"--" + setter + " " + name + "=VALUE"})
		}
	}
	if isArgument(cmd, name) {
		return fmt.Sprintf("; the %s is an argument: %s %s", name, cmd.Parent().CommandPath(), cmd.Use)
	}
	if found := subcommand(cmd, name); found != nil { // Kafka's scripts have flags such as --list
		return didYouMean([]string{"`" + found.CommandPath() + "`"})
	}
	if meant := similar(name, names); len(meant) > 0 {
		for i := range meant {
			meant[i] = "--" + meant[i]
		}
		return didYouMean(meant)
	}
	return ownersOfFlag(cmd, name)
}

// isArgument reports whether cmd takes the topic or group as an argument, for which Kafka's scripts have a flag.
func isArgument(cmd *cobra.Command, name string) bool {
	if name != "topic" && name != "group" || !cmd.HasParent() {
		return false
	}
	return strings.Contains(cmd.Use, strings.ToUpper(name)) ||
		cmd.Parent().Name() == name && strings.Contains(cmd.Use, "NAME")
}

// ownersOfFlag names the subcommands and sibling subcommands of cmd that have a flag, or returns "".
func ownersOfFlag(cmd *cobra.Command, name string) string {
	related := cmd.Commands()
	if cmd.HasParent() && cmd.Parent().HasParent() {
		related = slices.Concat(related, cmd.Parent().Commands())
	}
	var owners []string
	for _, other := range related {
		if !other.Hidden && other.Flags().Lookup(name) != nil && len(owners) < maxSuggestions {
			owners = append(owners, "`"+other.CommandPath()+"`")
		}
	}
	if len(owners) == 0 {
		return ""
	}
	return "; it is a flag of " + strings.Join(owners, " and ")
}
