package importer

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// mappingBytes limits the text of a mapping in a page, as JSON. A longer one is abbreviated.
const mappingBytes = 160

// storedMapping says how the rows of an import become records. Among its pages with records, the highest Number holds.
type storedMapping struct {
	Flags  string `json:"mapping,omitempty"`        // empty if it is unknown, as in the pages of 0.7
	Number int    `json:"mapping_number,omitempty"` // counts the changes
}

// mappingFlags returns the flags that make a record of a row, in a canonical form.
func (r *request) mappingFlags() string {
	var words []string
	plain := regexp.MustCompile(`^[\pL\pN_.:/=%+-]+$`)
	add := func(flag, value string) {
		if value != "" && !plain.MatchString(value) {
			value = strconv.Quote(value)
		}
		if value != "" {
			words = append(words, flag, value)
		}
	}
	add("--key", r.key)
	add("--value", r.value)
	add("--time", r.time)
	add("--time-format", r.timeFormat)
	if r.timeZone != "UTC" {
		add("--time-zone", r.timeZone)
	}
	for _, header := range slices.Sorted(slices.Values(r.headers)) {
		add("--header", header)
	}
	add("--partition", r.partition)
	if r.repartition {
		words = append(words, "--repartition")
	}
	words = append(words, r.schemas.Loaded()...)
	text := cmp.Or(strings.Join(words, " "), "none")
	if encoded, _ := json.Marshal(text); len(encoded) > mappingBytes {
		return fmt.Sprintf("%.20s… (hash %x)", text, hashOf(text)[:6])
	}
	return text
}

// settleMapping sets the mapping that this run stores. It fails if that of earlier runs is another, unless the user
// means to change it.
func (j *job) settleMapping(pages []*page) error {
	own, last := j.mappingFlags(), storedMapping{}
	for _, g := range pages {
		m := g.committed.storedMapping
		// Runs that start together may store different mappings with the same number.
		newer := m.Number > last.Number || m.Number == last.Number && last.Flags != own
		if g.committed.Records > 0 && m.Flags != "" && newer {
			last = m
		}
	}
	j.stored = storedMapping{own, last.Number}
	switch {
	case last.Flags == "" || last.Flags == own:
	case j.changeMapping:
		j.stored.Number++
	default:
		return fmt.Errorf("earlier imports into topic %s have made their records with other flags (earlier: %s; now: %s). "+
			"Repeat the earlier flags, pass --change-mapping to use these for new rows, or pass --id NAME to import all "+
			"rows again", j.topic.name, last.Flags, own)
	}
	return nil
}
