package reader

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/firnlog/firn/broker/record/selector"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/query/where"
)

// FilterFlags are the flags that select records by timestamp and content.
type FilterFlags struct {
	window                   cli.WindowFlags
	key                      *pflag.Flag // the flag itself, to distinguish an empty --key from none
	keyPattern, valuePattern string
	headers, exactHeaders    []string
	where                    *pflag.Flag
	EncodingFlags
}

// EncodingFlags are --key-encoding and --decode, which say how filters see keys and values.
type EncodingFlags struct{ keyEncoding, decoding string }

// Add defines the flags.
func (f *EncodingFlags) Add(cmd *cobra.Command, decodeHelp string) {
	cli.AddKeyEncodingFlag(cmd, &f.keyEncoding)
	cmd.Flags().StringVar(&f.decoding, "decode", string(selector.DecodeAuto), decodeHelp)
	cmd.Flags().Lookup("decode").NoOptDefVal = string(selector.DecodeAll)
}

// Encodings validates and parses the flags.
func (f *EncodingFlags) Encodings() (records.KeyEncoding, selector.Decoding, error) {
	keys := records.KeyEncoding(f.keyEncoding)
	decoding := selector.Decoding(cmp.Or(map[string]string{"true": "all", "false": "auto"}[f.decoding], f.decoding))
	err := keys.Check()
	if err == nil {
		err = decoding.Check()
	}
	if err == nil && decoding == selector.DecodeKey && !keys.IsText() {
		err = errors.New("--decode=key and --key-encoding are mutually exclusive: a key with a schema is named as text")
	}
	return keys, decoding, err
}

// Add defines the flags.
func (f *FilterFlags) Add(cmd *cobra.Command, decodeHelp string) {
	flags := cmd.Flags()
	f.window.Add(flags)
	flags.String("key", "", "select only records with exactly this key")
	f.key = flags.Lookup("key")
	f.EncodingFlags.Add(cmd, decodeHelp)
	flags.StringArrayVar(&f.exactHeaders, "header", nil,
		"select only records with exactly this header, as `NAME=VALUE` (repeatable: all must match)")
	flags.String("where", "", cli.WhereHelp)
	f.where = flags.Lookup("where")
	flags.StringVar(&f.keyPattern, "filter-key", "", "select only records whose key matches a regular expression")
	flags.StringVar(&f.valuePattern, "filter-value", "", "select only records whose value matches a regular expression")
	flags.StringArrayVar(&f.headers, "filter-header", nil,
		"select only records with a header KEY, or KEY=REGEX (repeatable: all must match)")
}

// Criteria validates and parses the flags. Relative times are based on now, and warnings are written to stderr.
func (f *FilterFlags) Criteria(now time.Time, stderr io.Writer) (c selector.Criteria, err error) {
	c.Where = f.where.Value.String()
	if c.KeyEncoding, c.Decoding, err = f.Encodings(); err != nil {
		return c, err
	}
	if f.where.Changed {
		if err := CheckWhere(c.Where); err != nil {
			return c, err
		}
	}
	c.Filter, err = f.filter(now, stderr)
	return c, err
}

// CheckWhere validates the value of --where.
func CheckWhere(expression string) error {
	if err := where.New(where.Options{}).SetExpression(expression); err != nil {
		return fmt.Errorf("--where: %w", err)
	}
	return nil
}

func (f *FilterFlags) filter(now time.Time, stderr io.Writer) (records.Filter, error) {
	filter, err := newFilter(f.keyPattern, f.valuePattern, f.headers)
	if err != nil {
		return filter, err
	}
	if f.key.Changed {
		if filter.ExactKey, err = records.KeyEncoding(f.keyEncoding).Parse([]byte(f.key.Value.String())); err != nil {
			return filter, fmt.Errorf("--key: %w: check --key-encoding", err)
		}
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
