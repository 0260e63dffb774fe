package term

import "strings"

// Describe returns the texts of terms in words, as in "the field customer.id or the header tenant".
func Describe(texts []string) string {
	words := make([]string, len(texts))
	for i, text := range texts {
		if path, isField := strings.CutPrefix(text, FieldPrefix); isField {
			words[i] = "the field " + path
		} else {
			words[i] = "the " + strings.Replace(text, HeaderPrefix, "header ", 1)
		}
	}
	return strings.Join(words, " or ")
}
