package messages

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/broker/record/selector"
	"github.com/firnlog/firn/internal/query/records"
)

// command returns the equivalent `firn consume` command for a POSIX shell, or "" if there is none.
func (q *query) command(topic string) string {
	offsets, said := q.offsetFlag()
	if !said {
		return ""
	}
	words := []string{"--format=json"}
	add := func(given bool, word string) {
		if given {
			words = append(words, word)
		}
	}
	pattern := func(flag string, pattern *regexp.Regexp) {
		if pattern != nil {
			words = append(words, flag+"="+call.ShellWord(pattern.String()))
		}
	}
	add(offsets != "", "--offset="+offsets)
	add(!q.filter.Window.IsZero(), q.filter.Window.String())
	add(q.start == startLive, "--follow")
	add(len(q.partitions) > 0, "--partitions="+strings.ReplaceAll(strings.Trim(fmt.Sprint(q.partitions), "[]"), " ", ","))
	add(q.filter.ExactKey != nil, "--key="+call.ShellWord(string(q.keys.Append(nil, q.filter.ExactKey))))
	add(!q.keys.IsText(), "--key-encoding="+string(q.keys))
	add(q.decoding != selector.DecodeAuto, "--decode="+string(q.decoding))
	for _, header := range q.filter.ExactHeaders {
		words = append(words, "--header="+call.ShellWord(header.Key+"="+string(header.Value)))
	}
	pattern("--filter-key", q.filter.Key)
	pattern("--filter-value", q.filter.Value)
	for _, header := range q.filter.Headers {
		text := header.Key
		if header.Value != nil {
			text += "=" + header.Value.String()
		}
		words = append(words, "--filter-header="+call.ShellWord(text))
	}
	add(q.where != "", "--where="+call.ShellWord(q.where))
	add(q.fields != "", "--fields="+call.ShellWord(q.fields))
	add(!q.committed, "--isolation=read_uncommitted")
	add(q.markers, "--print-control-records")
	if strings.HasPrefix(topic, "-") {
		return "firn consume " + strings.Join(words, " ") + " -- " + topic
	}
	return "firn consume " + topic + " " + strings.Join(words, " ")
}

func (q *query) offsetFlag() (text string, said bool) {
	from, to := "", ""
	if q.offsets.From.Kind == records.AtTimestamp || q.start == startOffset {
		from = strconv.FormatInt(q.offsets.From.Value, 10)
	}
	if q.offsets.Bounded {
		to = ":" + strconv.FormatInt(q.offsets.To.Value, 10)
	}
	switch {
	case q.start == startLive:
		return "end", true
	case q.start == startOffset:
		return from, to == "" // a range cannot mix offsets and times
	case from+to != "":
		return "@" + from + to, true
	case q.start == startNewest && !q.filters():
		return strconv.Itoa(-q.limit), true
	}
	return "", true
}
