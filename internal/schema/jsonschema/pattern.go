package jsonschema

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"
	"sync/atomic"

	patterncost "github.com/firnlog/firn/internal/pattern"
)

const (
	// maxPattern is the maximum length in bytes of a regular expression that can be evaluated.
	maxPattern = 4096
	// maxPatternCost limits the cost of parsing and compiling one pattern, to a few megabytes of memory. ^.{1,1000}$
	// costs about 1,000.
	maxPatternCost = 16 << 10
	// compileSteps is the number of budget steps charged per unit of pattern cost. At this rate, a compatibility check can
	// build at most 10 MB of compiled patterns.
	compileSteps = 10
)

var errCostlyPattern = errors.New("it is too long, or has too many repetitions, Unicode classes or case-insensitive " +
	"ranges")

// pattern is a regular expression in a schema. It is compiled lazily, because it may use syntax that Go does not
// support, such as a lookahead, and most checks only compare its text.
type pattern struct {
	text   string
	cached atomic.Pointer[program]
}

type program struct {
	*regexp.Regexp
	size, parseCost int
}

func newPattern(text string) *pattern { return &pattern{text: text} }

func (v *validator) matches(p *pattern, text string) bool {
	if !v.Spend(1) || v.unsupported != nil {
		return false
	}
	compiled := v.programs[p.text]
	if compiled == nil {
		var err error
		if compiled, err = v.compile(p); err != nil {
			if !v.Exhausted() {
				v.unsupported = fmt.Errorf("the pattern %.200q cannot be evaluated: %w", p.text, err)
			}
			return false
		}
		if v.programs == nil {
			v.programs = map[string]*program{}
		}
		v.programs[p.text] = compiled
	}
	return v.Spend(compiled.size*(1+len(text)/bytesPerStep)) && compiled.MatchString(text)
}

// compile compiles a pattern, and charges the budget before parsing and before compiling. A cached program is charged
// the same, so that results do not depend on the cache.
func (v *validator) compile(p *pattern) (*program, error) {
	if cached := p.cached.Load(); cached != nil {
		v.Spend(compileSteps * (cached.parseCost + cached.size))
		return cached, nil
	}
	if len(p.text) > maxPattern {
		return nil, errCostlyPattern
	}
	charge := func(cost int) bool { return cost <= maxPatternCost && v.Spend(compileSteps*cost) }
	source := translateEscapes(p.text)
	compiled := &program{parseCost: patterncost.ParseCost(source)}
	if !charge(compiled.parseCost) {
		return nil, errCostlyPattern
	}
	tree, err := syntax.Parse(source, syntax.Perl)
	if err != nil {
		return nil, err
	}
	if compiled.size = patterncost.Size(tree); !charge(compiled.size) {
		return nil, errCostlyPattern
	}
	// The empty group keeps package regexp from building a one-pass program, which would copy a character class for each
	// of its repetitions.
	if compiled.Regexp, err = regexp.Compile("()" + source); err == nil && v.caches {
		p.cached.Store(compiled)
	}
	return compiled, err
}

// translateEscapes replaces ECMAScript's \uXXXX with Go's \x{XXXX}.
func translateEscapes(text string) string {
	var out strings.Builder
	for {
		before, after, found := strings.Cut(text, `\`)
		switch {
		case !found || after == "":
			return out.String() + text
		case after[0] == 'u' && len(after) >= 5:
			out.WriteString(before + `\x{` + after[1:5] + "}")
			text = after[5:]
		default:
			out.WriteString(before + `\` + after[:1])
			text = after[1:]
		}
	}
}
