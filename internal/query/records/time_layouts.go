package records

import (
	"errors"
	"time"
)

// FindTimeLayout returns the time.Parse layout for text: an upper-case date, optionally followed by a time of day and a
// zone, or a month, which means its start. It accepts only unambiguous formats.
func FindTimeLayout(text string) (layout string, ok bool) {
	layout, ok = findLayout(text, "", [][]string{
		{"2006-1-2", "2006/1/2", "2006.1.2", "20060102", "2.1.2006", "2006年1月2日", "2 Jan 2006", "2 January 2006",
			"2-Jan-2006", "2/Jan/2006", "Jan 2, 2006", "January 2, 2006", "Jan 2 2006", "Mon, 2 Jan 2006",
			time.ANSIC, time.RubyDate},
		{"T15:04:05", " 15:04:05", ", 15:04:05", ":15:04:05", "T15:04", " 15:04", "T150405", " 3:04:05 PM", " 3:04 PM"},
		{"Z07:00", "Z0700", "Z07", " Z07:00", " Z0700", " Z07"},
	})
	if ok {
		return layout, true
	}
	return findLayout(text, "", [][]string{{"2006-1", "2006/1", "2006年1月", "Jan 2006", "January 2006"}})
}

// findLayout searches for a layout that matches all of text. It extends start, a layout that matches a prefix of text,
// with one element from each successive list in parts.
func findLayout(text, start string, parts [][]string) (layout string, ok bool) {
	if len(parts) == 0 {
		return "", false
	}
	next, rest := parts[0], parts[1:] //nolint:gosec // parts is not empty
	for _, part := range next {
		_, err := time.Parse(start+part, text)
		if err == nil {
			return start + part, true
		}
		var fault *time.ParseError
		if errors.As(err, &fault) && fault.LayoutElem == "" { // the layout matches a prefix of text
			if layout, ok := findLayout(text, start+part, rest); ok {
				return layout, true
			}
		}
	}
	return "", false
}
