package keystore

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Rules map a certificate subject to a user name (ssl.principal.mapping.rules).
type Rules struct{ rules []rule }

// rule is one principal mapping rule. A nil pattern means DEFAULT.
type rule struct {
	pattern, whole *regexp.Regexp
	replacement    string // in the syntax of regexp.Expand
	letters        string // L or U converts the result to lower or upper case; empty leaves it unchanged
}

// ParseRules parses ssl.principal.mapping.rules, a comma-separated list of RULE:PATTERN/REPLACEMENT/[LU] and DEFAULT.
// An empty list means DEFAULT.
func ParseRules(text string) (Rules, error) {
	if text = strings.TrimSpace(text); text == "" || text == "DEFAULT" {
		return Rules{[]rule{{}}}, nil
	}
	const part = `((?:\\.|[^\\/])*)/`
	first := regexp.MustCompile(`^(?:(DEFAULT)|RULE:` + part + part + `([LU]?))\s*(?:,[,\s]*|$)`)
	var rules []rule
	for text != "" {
		found := first.FindStringSubmatch(text)
		if found == nil {
			return Rules{}, fmt.Errorf("rule %d is neither DEFAULT nor RULE:PATTERN/REPLACEMENT/ followed by L, U or nothing",
				len(rules)+1)
		}
		text = text[len(found[0]):]
		r := rule{letters: found[4]}
		if found[1] == "" {
			if err := r.compile(found[2], found[3]); err != nil {
				return Rules{}, fmt.Errorf("rule %d: %w", len(rules)+1, err)
			}
		}
		rules = append(rules, r)
	}
	return Rules{rules}, nil
}

func (r *rule) compile(pattern, replacement string) (err error) {
	if r.pattern, err = regexp.Compile(pattern); err == nil {
		r.whole, err = regexp.Compile(`^(?:` + pattern + `)$`)
	}
	if err != nil {
		return fmt.Errorf("%w (patterns use RE2 syntax, without lookahead or backreferences)", err)
	}
	special := regexp.MustCompile(`\\.|\$\{\w+\}|\$\d*`)
	r.replacement = special.ReplaceAllStringFunc(replacement, func(java string) string {
		switch {
		case java[0] == '\\':
			return strings.ReplaceAll(java[1:], "$", "$$")
		case strings.HasPrefix(java, "${"):
			if r.pattern.SubexpIndex(java[2:len(java)-1]) < 0 {
				err = fmt.Errorf("the pattern has no group with the name in %s", java)
			}
			return java
		}
		for end := len(java); end > 1; end-- { // use the longest prefix of the digits that is a valid group number
			if group, err := strconv.Atoi(java[1:end]); err == nil && group <= r.pattern.NumSubexp() {
				return "${" + strconv.Itoa(group) + "}" + java[end:]
			}
		}
		return "$" + java // no such group: keep the text as a literal, as Kafka does
	})
	return err
}

// Apply returns the user name from the first rule that matches the whole subject.
func (r Rules) Apply(subject string) (name string, err error) {
	for _, rule := range r.rules {
		if rule.pattern == nil {
			return subject, nil
		}
		if !rule.whole.MatchString(subject) {
			continue
		}
		switch name = rule.pattern.ReplaceAllString(subject, rule.replacement); rule.letters {
		case "L":
			name = strings.ToLower(name)
		case "U":
			name = strings.ToUpper(name)
		}
		return name, nil
	}
	return "", fmt.Errorf("no rule of ssl.principal.mapping.rules matches %s: add one, or DEFAULT at the end", subject)
}
