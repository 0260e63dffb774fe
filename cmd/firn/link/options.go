package link

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
)

const patternHelp = "A pattern is a regular expression for the whole name, or several separated by commas."

// addOptionFlags adds the flags that create and check share.
func addOptionFlags(cmd *cobra.Command) *view.LinkOptions {
	options, flags := &view.LinkOptions{}, cmd.Flags()
	flags.StringSliceVar(&options.From, "from", nil, "bootstrap servers of the source, as `HOST:PORT`,…")
	flags.Var((*patternFlag)(&options.Topics), "topics", "copy only these topics (default all)")
	flags.Var((*patternFlag)(&options.Exclude), "exclude", "do not copy these topics")
	flags.Var((*patternFlag)(&options.Groups), "groups", "copy the offsets of only these groups (default all)")
	flags.BoolVar(&options.ACLs, "acls", false, "also copy ACLs")
	flags.BoolVar(&options.Quotas, "quotas", false, "also copy client quotas")
	flags.BoolVar(&options.Keep, "keep", false, "keep all records in the object store, whatever the source deletes")
	flags.BoolVar(&options.Chain, "chain", false, "also copy topics that the source copies from another cluster")
	flags.Var((*cli.BytesFlag)(&options.Rate), "rate", "copy at most this much per second, such as 50MB")
	return options
}

// patternFlag joins the values of a repeated flag into one regular expression.
type patternFlag string

// Set implements pflag.Value.
func (p *patternFlag) Set(text string) error {
	for _, pattern := range splitPatterns(text) {
		if _, err := regexp.Compile(pattern); err != nil || pattern == "" {
			return fmt.Errorf("%q is not a regular expression: use a name, or a pattern such as 'orders.*'", pattern)
		}
		if *p != "" {
			*p += "|"
		}
		*p += patternFlag(pattern)
	}
	return nil
}

// String implements pflag.Value.
func (p *patternFlag) String() string { return string(*p) }

// Type implements pflag.Value.
func (p *patternFlag) Type() string { return "PATTERN" }

// splitPatterns splits at commas that are neither escaped nor in brackets, as in a{1,3}.
func splitPatterns(text string) (patterns []string) {
	start, depth := 0, 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '(', '[', '{':
			depth++
		case ')', ']', '}':
			depth--
		case ',':
			if depth == 0 {
				patterns, start = append(patterns, strings.TrimSpace(text[start:i])), i+1
			}
		}
	}
	return append(patterns, strings.TrimSpace(text[start:]))
}
