package where

import (
	"errors"
	"fmt"
	"strings"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/jsonscan"
)

// Counts are the totals of an Evaluator.
type Counts struct {
	Records     int64 // that were evaluated
	Missing     int64 // that did not match because a field was absent or null
	TypeErrors  int64
	Undecodable int64
}

// Counts returns the totals so far.
func (e *Evaluator) Counts() Counts { return e.counts }

// usage tracks whether any record has a field that the user has named.
type usage struct {
	text        string
	bare        bool // it is one word, so it may be text without its quotes
	tried, seen bool
	ruledOut    bool   // an index has been asked about it in place of some records
	similar     string // a field of the first record with nearly the same name
	probe       func() // sets tried and seen from the current record; nil if only the evaluation can
}

// probe looks for a field in the current record. A record without JSON says nothing about the field's spelling.
func (e *Evaluator) probe(use *usage, n *node) {
	if use.seen = e.find(n) != nil; use.seen || use.tried || n.root.raw == nil {
		return
	}
	use.tried = true
	for n.parent.raw == nil {
		n = n.parent
	}
	object := n.parent.raw
	if n.parent.parent == nil && n.root.payload != nil {
		object = n.root.payload
	}
	if object[0] != '{' || n.inList {
		return
	}
	const maxNames, maxNameBytes, maxEdits = 1000, 64, 2
	var names []string
	jsonscan.Members(object, func(quoted, _ []byte) {
		if len(names) < maxNames && len(quoted) < maxNameBytes {
			_, name, _ := n.root.cutName(quoted)
			names = append(names, string(name))
		}
	})
	for _, name := range names {
		word := len(n.name) < maxNameBytes && len(n.name) > maxEdits
		switch {
		case strings.HasPrefix(name, n.name+"-"), strings.HasPrefix(name, n.name+"."):
			use.similar = fmt.Sprintf("[%q]", name)
			if n.parent.parent == nil {
				use.similar = "record." + n.root.name + use.similar
			}
		case strings.EqualFold(name, n.name), word && human.EditDistance(name, n.name) <= min(maxEdits, len(n.name)/3):
			use.similar = name
			return
		}
	}
}

// Tested reports whether enough records have been evaluated to trust the expression: each of its fields has been in
// one, and there was a match, or a long search for one. Replays and exports read that far before they store anything.
func (e *Evaluator) Tested() bool {
	const longSearch = 100_000
	if !e.matched && e.counts.Records < longSearch {
		return false
	}
	for _, use := range e.usages {
		if !use.seen {
			return false
		}
	}
	return true
}

// UnknownFieldError names the fields that none of the records has had.
type UnknownFieldError []string

func (e UnknownFieldError) Error() string { return strings.Join(e, "; ") }

// CheckFields returns an UnknownFieldError, or nil. e may be nil.
func (e *Evaluator) CheckFields() error {
	if e == nil || len(e.unknown()) == 0 {
		return nil
	}
	return UnknownFieldError(e.unknown())
}

// MayBeMisspelled reports whether nothing has matched so far, and no record has had one of the fields. A reader should
// then not save its position, so that a corrected expression reads the same records. e may be nil.
func (e *Evaluator) MayBeMisspelled() bool { return e != nil && !e.matched && e.CheckFields() != nil }

// IsMismatch reports whether err means that the expression or the fields do not fit the records.
func IsMismatch(err error) bool {
	return errors.As(err, new(*RecordError)) || errors.As(err, new(UnknownFieldError))
}

func (e *Evaluator) unknown() (problems []string) {
	for _, use := range e.usages {
		if !use.tried && !use.ruledOut || use.seen {
			continue
		}
		text := fmt.Sprintf("no record has the field %s (%d checked)", use.text, e.counts.Records)
		if use.ruledOut {
			text = strings.TrimSuffix(text, ")") + ", and the index)"
		}
		if use.similar != "" {
			text += "; did you mean " + use.similar + "?"
		} else if use.bare && e.program != nil {
			text += "; if it is text, put it in quotes"
		}
		if topics := e.topics(); len(topics) == 1 {
			text = "topic " + topics[0] + ": " + text
		} else if len(topics) > 1 {
			text = "topics " + strings.Join(topics, ", ") + ": " + text
		}
		problems = append(problems, text)
	}
	return problems
}

// Problems describes why the result may not be what the user has asked for: unknown fields, type errors and
// undecodable records.
func (e *Evaluator) Problems() []string {
	if e == nil {
		return nil
	}
	problems := e.unknown()
	if count := e.counts.TypeErrors; count > 0 {
		problems = append(problems, fmt.Sprintf("type error in %s, first at %v", human.Count(count, "record"), e.first[0]))
	}
	if count := e.counts.Undecodable; count > 0 {
		problems = append(problems, fmt.Sprintf("failed to decode %s, first at %v", human.Count(count, "record"),
			e.first[1]))
	}
	return problems
}
