package consume

import (
	"fmt"
	"io"
	"regexp"
	"time"

	"github.com/spf13/pflag"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/records"
)

// FilterFlags are the flags that select records by timestamp and content.
type FilterFlags struct {
	window                   cli.WindowFlags
	key                      *pflag.Flag // the flag itself, to distinguish an empty --key from none
	keyPattern, valuePattern string
	headers, exactHeaders    []string
	// Where is the expression of --where, which is not part of the Filter: it applies to the records that pass it.
	Where string
}

// Add defines the flags.
func (f *FilterFlags) Add(flags *pflag.FlagSet) {
	f.window.Add(flags)
	flags.String("key", "", "select only records with exactly this key")
	f.key = flags.Lookup("key")
	flags.StringArrayVar(&f.exactHeaders, "header", nil,
		"select only records with exactly this header, as `NAME=VALUE` (repeatable: all must match)")
	flags.StringVar(&f.Where, "where", "", cli.WhereHelp)
	flags.StringVar(&f.keyPattern, "filter-key", "", "select only records whose key matches a regular expression")
	flags.StringVar(&f.valuePattern, "filter-value", "", "select only records whose value matches a regular expression")
	flags.StringArrayVar(&f.headers, "filter-header", nil,
		"select only records with a header KEY, or KEY=REGEX (repeatable: all must match)")
}

// Filter parses the flags into a record filter. Relative times are based on now, and warnings are written to stderr.
func (f *FilterFlags) Filter(now time.Time, stderr io.Writer) (records.Filter, error) {
	filter, err := newFilter(f.keyPattern, f.valuePattern, f.headers)
	if err != nil {
		return filter, err
	}
	if f.key != nil && f.key.Changed {
		filter.ExactKey = []byte(f.key.Value.String())
	}
	for _, text := range f.exactHeaders {
		header, err := records.ParseExactHeader(text)
		if err != nil {
			return filter, fmt.Errorf("--header: %w; --filter-header NAME selects any value", err)
		}
		filter.ExactHeaders = append(filter.ExactHeaders, header)
	}
	filter.Window, err = f.window.Window(now, stderr)
	return filter, err
}

// newFilter builds a record filter from the values of --filter-key, --filter-value and --filter-header.
func newFilter(key, value string, headers []string) (filter records.Filter, err error) {
	if filter.Key, err = optionalPattern("--filter-key", key); err != nil {
		return filter, err
	}
	if filter.Value, err = optionalPattern("--filter-value", value); err != nil {
		return filter, err
	}
	for _, text := range headers {
		header, err := records.ParseHeaderFilter(text)
		if err != nil {
			return filter, fmt.Errorf("--filter-header: %w", err)
		}
		filter.Headers = append(filter.Headers, header)
	}
	return filter, nil
}

// optionalPattern compiles a flag's regular expression. It returns nil for an empty pattern.
func optionalPattern(flag, pattern string) (*regexp.Regexp, error) {
	if pattern == "" {
		return nil, nil
	}
	compiled, err := regexp.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	return compiled, nil
}
