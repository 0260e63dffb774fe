package call

import (
	"regexp"
	"strings"
)

// ShellWord is a text as one word of a POSIX shell, for the commands that answers show.
func ShellWord(text string) string {
	if regexp.MustCompile(`^[\w./:-]+$`).MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
