package messages

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
)

// maxWatchedPartitions limits the topics for which noteFields has notes, which take up to 15 KB for each partition.
const maxWatchedPartitions = 256

// noteFields adds the notes with which commands end, such as that a field seems to have been renamed.
func (r *reading) noteFields() {
	for _, note := range r.evaluator.Notes() {
		r.warn(note)
	}
}

func (r *reading) warn(text string) { r.notes = append(r.notes, "Warning: "+text+".") }

// The cursor of a search with an expression or fields ends with a dot and its where.Findings.

// takeFindings moves the findings from the cursor to r.earlier.
func (r *reading) takeFindings() error {
	spans, encoded, found := strings.Cut(strings.TrimSpace(r.cursor), ".")
	if !found {
		return nil
	}
	r.cursor = spans
	data, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil || spans == "" || json.Unmarshal(data, &r.earlier) != nil {
		return call.Reject(http.StatusBadRequest, "invalid cursor: it does not match a cursor from a response: restart "+
			"the search")
	}
	return nil
}

// review returns the summary for a line of the response, and the end of its cursor. Both are empty if the query has
// neither an expression nor fields.
func (r *reading) review() (summary *view.WhereSummary, cursorEnd string) {
	if r.evaluator == nil {
		return nil, ""
	}
	counts := r.evaluator.Counts()
	if r.pager != nil {
		counts = r.pager.Counts()
	}
	findings, problems := r.evaluator.Review(r.earlier, counts)
	summary = &view.WhereSummary{
		Records: counts.Records, Missing: counts.Missing, TypeErrors: counts.TypeErrors, Undecodable: counts.Undecodable,
		Problems: []string{},
	}
	for _, text := range problems {
		if !strings.HasSuffix(text, "?") {
			text += "."
		}
		summary.Problems = append(summary.Problems, strings.ToUpper(text[:1])+text[1:])
	}
	data, _ := json.Marshal(findings) // numbers and strings cannot fail
	return summary, "." + base64.RawURLEncoding.EncodeToString(data)
}
