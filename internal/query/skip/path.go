package skip

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// ParsePath returns the names in the path of a field, such as customer.id or tags["a.b"].
func ParsePath(path string) (names []string, _ error) {
	step := regexp.MustCompile(`^(?:\.?\["([^"]+)"\]|\.([^\s.,*\[\]"'“”‘’]+))`)
	for rest := "." + path; rest != ""; {
		found := step.FindStringSubmatch(rest)
		switch {
		case found != nil:
			names, rest = append(names, found[1]+found[2]), rest[len(found[0]):]
		case strings.HasPrefix(rest, "[") && !strings.ContainsAny(rest, `"'`):
			return nil, errors.New("a field stands for all items of a list: write items.sku, without [...]")
		default:
			return nil, fmt.Errorf(`%q is not a field: write it as in customer.id or tags["a.b"]`, path)
		}
	}
	return names, nil
}

// FormatPath is the inverse of ParsePath.
func FormatPath(names []string) string {
	var text strings.Builder
	for _, name := range names {
		if strings.ContainsAny(name, " \t\n\f\r.,*[]'“”‘’") {
			text.WriteString(`["` + name + `"]`)
		} else {
			text.WriteString("." + name)
		}
	}
	return strings.TrimPrefix(text.String(), ".")
}
