package node

import (
	"fmt"
	"io"
	"strings"
)

// warningColumns is the line width of warnings, which matches the rest of the restore report.
const warningColumns = 110

func (r *restoreResult) writeGapWarning(w io.Writer) {
	if r.OffsetGapWarning != "" {
		writeWarning(w, r.OffsetGapWarning)
	}
}

func (r *restoreResult) writeChangelogsAhead(w io.Writer) {
	for _, ahead := range r.ChangelogsAhead {
		writeWarning(w, fmt.Sprintf("The changelog of group %s (%s) is ahead of its rewound input. %s", ahead.Group,
			strings.Join(ahead.Changelogs, ", "), ahead.Advice))
	}
}

// writeWarning prints text as a word-wrapped warning. It never breaks a line inside backticks, so that commands can be
// copied.
func writeWarning(w io.Writer, text string) {
	line := "WARNING:"
	fmt.Fprintln(w)
	for words := strings.Fields(text); len(words) > 0; {
		word := words[0]
		for words = words[1:]; strings.Count(word, "`")%2 == 1 && len(words) > 0; words = words[1:] {
			word += " " + words[0]
		}
		if len(line)+1+len(word) > warningColumns {
			fmt.Fprintln(w, line)
			line = word
		} else {
			line += " " + word
		}
	}
	fmt.Fprintln(w, line)
}
