package messages

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/broker/record/selector"
	"github.com/firnlog/firn/internal/pattern"
	"github.com/firnlog/firn/internal/query/records"
)

const (
	usualLimit, maxLimit = 50, 500
	// maxPatternBytes and maxHeaderFilters limit the length of a filter pattern and the number of header filters, which
	// bounds the time to match one record.
	maxPatternBytes, maxHeaderFilters = 1024, 16
	// maxPartitions limits the partitions of one search, so that its cursor fits the listener's URL size limit.
	maxPartitions = 20_000
)

// The values of ?start=, which selects where a search starts.
const (
	startNewest = "newest"
	startOldest = "oldest"
	startOffset = "offset"
	startTime   = "time"
	startLive   = "live"
)

// The values of ?as=, which selects the format of a download.
const (
	asJSONLines = "jsonl"
	asCSV       = "csv"
	asRawCSV    = "raw_csv"
)

// query is a search, parsed from URL parameters.
type query struct {
	start      string
	offsets    records.OffsetRange
	partitions []int32 // the requested partitions, sorted; nil selects all
	filter     records.Filter
	decoding   selector.Decoding
	keys       records.KeyEncoding
	committed  bool
	markers    bool
	limit      int
	format     string // the display format; "" auto-detects it for each key and value
	cursor     string

	where, fields string
	as            string // the format of a download

	decoded, summary bool // options of a download
}

// parameters reads URL query parameters, and keeps the first error.
type parameters struct {
	values url.Values
	known  []string
	err    error
}

func parseParameters(raw string) *parameters {
	values, err := url.ParseQuery(raw)
	if err != nil {
		err = fmt.Errorf("the query is not URL-encoded: %w", err)
	}
	return &parameters{values: values, err: err}
}

func (p *parameters) fail(name, format string, args ...any) {
	p.err = cmp.Or(p.err, fmt.Errorf(name+": "+format, args...))
}

// all returns a parameter's values and marks the parameter as known. It drops empty values, which HTML forms send for
// blank fields.
func (p *parameters) all(name string) []string {
	p.known = append(p.known, name)
	return slices.DeleteFunc(p.values[name], func(value string) bool { return value == "" })
}

func (p *parameters) text(name string) string {
	all := p.all(name)
	if len(all) > 1 {
		p.fail(name, "the parameter is given more than once")
	}
	return cmp.Or(all...)
}

// choice returns a parameter that must be one of choices. The first choice is the default.
func (p *parameters) choice(name string, choices ...string) string {
	chosen := cmp.Or(p.text(name), choices[0])
	if !slices.Contains(choices, chosen) {
		p.fail(name, "unknown value %q: use one of %s", chosen, strings.Join(choices, ", "))
	}
	return chosen
}

func (p *parameters) flag(name string) bool { return p.choice(name, "false", "true") == "true" }

func (p *parameters) number(name, text string, least, most int64) int64 {
	number, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil || number < least || number > most {
		p.fail(name, "%q is not a number from %d to %d", text, least, most)
	}
	return number
}

func (p *parameters) committed() bool {
	return p.choice("isolation", "read_committed", "read_uncommitted") == "read_committed"
}

func (p *parameters) format() string {
	if format := p.choice("format", "auto", "json", "text", "hex"); format != "auto" {
		return format
	}
	return ""
}

// finish returns the first error. It rejects unknown parameters, so that a mistyped filter does not match everything.
func (p *parameters) finish() error {
	for name := range p.values {
		if !slices.Contains(p.known, name) {
			p.fail(strconv.Quote(name), "unknown parameter: use one of %s", strings.Join(p.known, ", "))
		}
	}
	return p.err
}

// parseQuery parses the URL query of a search. partitions is the topic's partition count.
func parseQuery(raw string, partitions int, now time.Time) (query, error) {
	p := parseParameters(raw)
	q := query{
		start:     p.choice("start", startNewest, startOldest, startOffset, startTime, startLive),
		committed: p.committed(),
		markers:   p.flag("markers"), format: p.format(), cursor: p.text("cursor"), filter: p.filter(),
		limit: int(p.number("limit", cmp.Or(p.text("limit"), strconv.Itoa(usualLimit)), 1, maxLimit)),
	}
	q.where, q.fields, q.as = p.text("where"), p.text("fields"), p.choice("as", asJSONLines, asCSV, asRawCSV)
	q.decoded, q.summary = p.choice("content", "stored", "decoded") == "decoded", p.flag("summary")
	q.decoding = selector.Decoding(p.choice("decode", selector.Decodings()...))
	q.keys = records.KeyEncoding(p.choice("key_encoding", records.KeyEncodings()...))
	if key := p.text("exact_key"); key != "" {
		var err error
		if q.filter.ExactKey, err = q.keys.Parse([]byte(key)); err != nil {
			p.fail("exact_key", "%w: check key_encoding", err)
		}
	}
	q.offsets, q.filter.Window = p.offsets(q.start, now), p.window(now)
	for _, list := range p.all("partition") {
		for text := range strings.SplitSeq(list, ",") {
			q.partitions = append(q.partitions, int32(p.number("partition", text, 0, int64(partitions-1))))
		}
	}
	slices.Sort(q.partitions)
	q.partitions = slices.Compact(q.partitions)
	if cmp.Or(len(q.partitions), partitions) > maxPartitions {
		p.fail("partition", "a search reads at most %d partitions: select fewer", maxPartitions)
	}
	return q, p.finish()
}

func (p *parameters) offsets(start string, now time.Time) records.OffsetRange {
	offsets := records.OffsetRange{From: records.Bound{Kind: records.AtStart}, To: records.Bound{Kind: records.AtEnd}}
	offset, from, until := p.text("offset"), p.text("time"), p.text("until")
	switch {
	case (offset != "") != (start == startOffset):
		p.fail("offset", "required with start=offset, and not allowed otherwise")
	case (from != "") != (start == startTime):
		p.fail("time", "required with start=time, and not allowed otherwise")
	case start == startOffset:
		offsets.From = records.Bound{Kind: records.AtOffset, Value: p.number("offset", offset, 0, 1<<62)}
	case start == startTime:
		offsets.From = p.moment("time", from, now)
	case start == startLive:
		offsets.From = offsets.To
	}
	if until == "" {
		return offsets
	}
	offsets.To, offsets.Bounded = p.moment("until", until, now), true
	if start == startLive {
		p.fail("until", "a live search cannot have an end")
	}
	if start == startTime && offsets.To.Value < offsets.From.Value {
		p.fail("until", "the end of the search is before its start")
	}
	return offsets
}

func (p *parameters) window(now time.Time) records.Window {
	if p.text("max_lateness") != "" && p.text("window_until") == "" {
		p.fail("max_lateness", "it requires the end of a time window: add window_until")
	}
	window, err := records.ParseWindow(p.text("window_since"), p.text("window_until"), p.text("max_lateness"), now)
	p.err = cmp.Or(p.err, err)
	return window
}

// moment parses the time in a parameter's text, in the formats that `firn consume` accepts.
func (p *parameters) moment(name, text string, now time.Time) records.Bound {
	parsed, err := records.ParseOffsetRange("@"+strings.TrimSpace(text), now)
	switch {
	case err != nil || parsed.Bounded || parsed.From.Kind != records.AtTimestamp:
		p.fail(name, "%q is not a time: try 1357035300000, 2013-01-31, 2013-01-31T10:00:00Z or -2h", text)
	case parsed.From.Value < 0:
		p.fail(name, "times before 1970 are not indexed: start at the oldest records instead")
	}
	return parsed.From
}

func (p *parameters) filter() (filter records.Filter) {
	regex, ignoreCase := p.flag("regex"), p.flag("ignore_case")
	parse := func(name, text string) *regexp.Regexp {
		compiled, err := compile(text, regex, ignoreCase)
		if err != nil {
			p.fail(name, "%w", err)
		}
		return compiled
	}
	filter.Key, filter.Value = parse("key", p.text("key")), parse("value", p.text("value"))
	headers, exact := p.all("header"), p.all("exact_header")
	if len(headers)+len(exact) > maxHeaderFilters {
		p.fail("header", "a search can have at most %d header filters", maxHeaderFilters)
		return filter
	}
	for _, text := range headers {
		key, value, _ := strings.Cut(text, "=")
		if key == "" {
			p.fail("header", "%q has no header name: use NAME or NAME=TEXT", text)
		}
		filter.Headers = append(filter.Headers, records.HeaderFilter{Key: key, Value: parse("header", value)})
	}
	for _, text := range exact {
		header, err := records.ParseExactHeader(text)
		if err != nil {
			p.fail("exact_header", "%w", err)
		}
		filter.ExactHeaders = append(filter.ExactHeaders, header)
	}
	return filter
}

// compile compiles a filter's text to a regular expression. The text is matched literally unless regex is true. It
// returns nil for "".
func compile(text string, regex, ignoreCase bool) (*regexp.Regexp, error) {
	switch {
	case text == "":
		return nil, nil
	case len(text) > maxPatternBytes:
		return nil, errors.New("the search text is too long: the limit is 1024 bytes")
	case !regex:
		text = regexp.QuoteMeta(text)
	}
	if ignoreCase {
		text = "(?i)" + text
	}
	return pattern.Compile(text)
}

func (q *query) filters() bool {
	return q.filter.Key != nil || q.filter.Value != nil || len(q.filter.Headers) > 0 || !q.filter.Window.IsZero() ||
		q.filter.ExactKey != nil || len(q.filter.ExactHeaders) > 0 || q.where != ""
}
