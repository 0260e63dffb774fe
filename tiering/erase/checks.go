package erase

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/query/term"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/tableoption"
)

const noMatchAdvice = "add --allow-no-match (HTTP: allow_no_match=true)"

// checkValues returns the first reason to refuse an erasure by terms, once the topic has been read.
func (x *Examined) checkValues() error {
	if len(x.Found.Obstacles) > 0 {
		return refuse("some records cannot be searched: %s", x.Found.Obstacles[0])
	}
	for _, check := range []func() error{x.checkHasTerm, x.checkTable, x.checkDoubts} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

// CheckMatches refuses an erasure by terms that would remove nothing from any of the examined topics, since its values
// are then probably not written as the records have them.
func CheckMatches(all ...*Examined) error {
	if slices.ContainsFunc(all, func(x *Examined) bool {
		return x.List.Terms() == nil || x.Found.Records > 0 || x.olderRows || x.AllowNoMatch
	}) {
		return nil
	}
	return refuse("no record has a listed value in %s: write the values as `firn consume --fields` prints them, or %s",
		term.Describe(all[0].List.Terms()), noMatchAdvice)
}

// checkHasTerm refuses names that are probably misspelled. Records cannot show that if there are none.
func (x *Examined) checkHasTerm() error {
	found := &x.Found
	isEmpty := found.read == 0
	if found.withTerm > 0 || isEmpty && (x.olderRows || x.AllowNoMatch) || x.olderRows && x.AllowNoMatch {
		return nil
	}
	advice := "check the names and their letter case, or leave out the topic"
	switch {
	case found.Doubtful > 0:
		advice = found.doubtText()
	case found.withObject > 0:
		advice = "it is an object in " + human.Count(found.withObject, "record") + ", so name a field within it"
	}
	if x.olderRows {
		advice += ". If only older rows of the table have it, " + noMatchAdvice
	}
	return refuse("no record has %s: %s", term.Describe(x.List.Terms()), advice)
}

func (x *Examined) checkDoubts() error {
	if x.Found.Doubtful == 0 || x.Undecodable != "" {
		return nil
	}
	return refuse("%s. Such records may have the values too: add --undecodable erase or --undecodable keep",
		x.Found.doubtText())
}

func (e *Estimate) doubtText() string {
	first, fault := e.Examples[0], "cannot be decoded"
	if e.undecodable < e.Doubtful {
		fault = "cannot be matched with certainty"
	}
	return fmt.Sprintf("%s %s, such as %d:%d (%s)", human.Count(e.Doubtful, "record"), fault, first.Partition,
		first.Offset, first.Reason)
}

// needsRows reports whether the request names a field that the topic's table may have converted.
func (x *Examined) needsRows() bool {
	export := settings.ExportOf(x.topic.Configs)
	return x.List.Terms() != nil && len(x.List.Spellings()) > 0 && export.Table != "" && export.Schema != "raw"
}

// termsInRows returns a bit for each of the request's terms that the rows of the topic's table have.
func (x *Examined) termsInRows() (bits uint32) {
	export := settings.ExportOf(x.topic.Configs)
	for i, name := range x.List.Terms() {
		t, _ := term.Parse(name) // the list has parsed it
		if !t.IsField() || tableoption.RowPaths(export.Schema, export.Mode, t.Path, false) != nil {
			bits |= 1 << i
		}
	}
	return bits
}

// checkTable refuses fields by which the rows of the topic's table cannot be found.
func (x *Examined) checkTable() error {
	export := settings.ExportOf(x.topic.Configs)
	var absent, present []string
	for _, s := range x.List.Spellings() {
		field := term.Term{Path: s.Path}.Field()
		switch paths := tableoption.RowPaths(export.Schema, export.Mode, s.Path, x.List.HasEnvelopes()); {
		case paths == nil:
			absent = append(absent, field)
		case s.Packed && export.Table != "" && export.Schema != "raw":
			return refuse("table %s has only the bytes of the google.protobuf.Any with the field %s, so its rows cannot be "+
				"found: erase by key or header", export.Table, field)
		case x.Table.Excludes != nil && slices.ContainsFunc(paths, x.Table.Excludes):
			return refuse("table %s excludes the field %s, so its rows cannot be found: erase by key or header, or unset "+
				"%s and delete the table", export.Table, field, settings.ExportTable)
		default:
			present = append(present, field)
		}
	}
	if len(absent) > 0 && len(present) == 0 {
		return refuse("the rows of table %s lack the field %s, which is outside the payload or the new row of an event: "+
			"name a field within them too, or erase by key", export.Table, absent[0])
	}
	return nil
}

// checkOffsets refuses offsets that the topic has never had. A table may have rows there if the log has lost records.
func (x *Examined) checkOffsets() error {
	const advice = "the file was evidently made for another topic, so search this one again"
	if reusesOffsets(x.img, x.topic.ID) {
		return nil
	}
	if last := x.List.LastPartition(); int(last) >= len(x.ends) {
		return refuse("the file lists partition %d, but topic %s has %s: %s", last, x.Topic,
			human.Count(len(x.ends), "partition"), advice)
	}
	for i, covered := range x.ends {
		if _, to := x.List.Span(int32(i)); to > covered.End {
			return refuse("the file lists %d:%d, but that partition of topic %s ends at offset %d: %s", i, to-1, x.Topic,
				covered.End, advice)
		}
	}
	return nil
}
