package where

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"cel.dev/cel-go/common"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/parser"
)

// maxNesting limits the depth of an expression, and thus the stack of the parser and the evaluation.
const maxNesting = 250

// parse returns the syntax tree of an expression. A macro that is not among macros stays a call.
func parse(text string, macros ...parser.Macro) (*ast.AST, error) {
	if strings.TrimSpace(text) == "" {
		return nil, errors.New(`the expression is empty: write a condition, such as status == "failed"`)
	}
	p, err := parser.NewParser(parser.Macros(macros...), parser.EnablePrattParser(true), parser.PopulateMacroCalls(true),
		parser.EnableIdentEscapeSyntax(true), parser.EnableHiddenAccumulatorName(true), parser.MaxRecursionDepth(maxNesting),
		parser.ExpressionSizeCodePointLimit(-1))
	if err != nil {
		return nil, err
	}
	tree, faults := p.Parse(common.NewTextSource(text))
	if len(faults.GetErrors()) == 0 {
		return tree, nil
	}
	if at, cause := commonMistake(text); cause != "" {
		before := text[:at]
		column := utf8.RuneCountInString(before[strings.LastIndexByte(before, '\n')+1:])
		return nil, errorAt(text, common.NewLocation(1+strings.Count(before, "\n"), column), cause)
	}
	first := faults.GetErrors()[0]
	return nil, errorAt(text, first.Location, strings.TrimPrefix(first.Message, "Syntax error: "))
}

func errorAt(text string, at common.Location, cause string) error {
	lines := strings.Split(text, "\n")
	number := min(max(at.Line(), 1), len(lines))
	line := strings.NewReplacer("\t", " ", "\r", "").Replace(lines[number-1])
	column := min(max(at.Column(), 0), utf8.RuneCountInString(line))
	place := fmt.Sprint("column ", column+1)
	if len(lines) > 1 {
		place = fmt.Sprintf("line %d, %s", number, place)
	}
	return &SyntaxError{place + ": " + cause, line + "\n" + strings.Repeat(" ", column) + "^"}
}

// SyntaxError is a mistake that shows without reading any record.
type SyntaxError struct {
	message string
	Excerpt string // a line of the expression, and a line with a caret under the place
}

func (e *SyntaxError) Error() string { return e.message }

// Canonical returns the same text for expressions that differ only in spaces, quotes and needless parentheses.
func Canonical(text string) string {
	// Macros are printed with fewer parentheses than calls. The macro has() would accept only a.b.
	macros := slices.DeleteFunc(slices.Clone(parser.AllMacros), func(m parser.Macro) bool {
		return m.Function() == operators.Has
	})
	if tree, err := parse(text, macros...); err == nil {
		if canonical, err := parser.Unparse(tree.Expr(), tree.SourceInfo(), parser.WrapOnOperators()); err == nil {
			return canonical
		}
	}
	return text
}

// commonMistake explains why an expression from SQL, another language or a word processor does not parse. It returns
// the position of the first such mistake, or no cause.
func commonMistake(text string) (at int, cause string) {
	const quoted = `[rR]"[^"\n]*"|[rR]'[^'\n]*'|"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|` + "`[^`\n]*`"
	escape := regexp.MustCompile(`\\.`)
	code := regexp.MustCompile(quoted).ReplaceAllStringFunc(text, func(literal string) string {
		blank := []byte(strings.Repeat("0", len(literal)))
		for _, found := range escape.FindAllStringIndex(literal, -1) {
			if literal[0] != 'r' && literal[0] != 'R' && strings.IndexByte(`abfnrtv"'\?xXuU0123`, literal[found[0]+1]) < 0 {
				blank[found[0]] = 0
			}
		}
		return string(blank)
	})
	at = len(code)
	for _, mistake := range [][2]string{ // the group marks the place
		{`([“”„‘’‚«»´])`, `this is a typographic quote: use " or '`},
		{`([^\PZ ]|\p{Cf})`, "this is an invisible character or a special space: type the expression again"},
		{`([–—−])`, "this is a typographic dash: use -"},
		{`([≥≤≠])`, "use >=, <= or !="},
		{`([^\x00-\x7f])`, `put text in quotes, and write a field with such a character as record.value["NAME"]`},
		{`(\x00)`, `unknown escape: double the backslash, or write a pattern as r"\d+"`},
		{`(\\)["']`, "remove the backslash before the quote"},
		{`(["'])`, "this quote is not closed"},
		{`([=!]==)`, "use == or !="},
		{`(=~|~)`, `use FIELD.matches("PATTERN")`},
		{`(=>|=<)`, "use >= or <="},
		{`(?:^|[^=!<>])(=)(?:[^=]|$)`, "use == to compare"},
		{`(<>)`, "use != for not equal"},
		{`(?i)\s(and)\s`, "use && instead of AND"},
		{`(?i)\s(or)\s`, "use || instead of OR"},
		{`(?i)\s(not\s+in)\b`, "use !(FIELD in [A, B])"},
		{`(?i)(?:^|[\s(])(not)\s`, "use !(…) instead of NOT"},
		{`(?:^|[^&])(&)(?:[^&]|$)`, "use && for and"},
		{`(?:^|[^|])(\|)(?:[^|]|$)`, "use || for or"},
		{`(?i)\s(is)\s+(?:not\s+)?null\b`, "use == null or != null"},
		{`(?i)\s(i?like|contains)\s`, `use FIELD.contains("TEXT"), startsWith, endsWith or matches`},
		{`(?i)\s(between)\s`, "use FIELD >= A && FIELD <= B"},
		{`\s(in\s*\(|IN\b)`, "use FIELD in [A, B]"},
		{`(?i)^\s*(where|select)\s`, "write only the condition, without SELECT or WHERE"},
		{`(;)\s*$`, "remove the semicolon"},
		{`([$@])`, `name a field without a prefix, or as record.value["NAME"]`},
		{`(?:^|[^.\w])(as|break|const|continue|else|for|function|if|import|let|loop|package|namespace|return|var|` +
			`void|while)\b`, `this word is reserved: write a field of that name as record.value["NAME"]`},
	} {
		if found := regexp.MustCompile(mistake[0]).FindStringSubmatchIndex(code); found != nil && found[2] < at {
			at, cause = found[2], mistake[1]
		}
	}
	return at, cause
}
