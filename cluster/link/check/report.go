package check

import (
	"cmp"
	"slices"
)

// Report describes what a link would copy, as far as the link's user may see it.
type Report struct {
	SourceClusterID string // empty if the source cannot be reached
	SourceVersion   string // the source's Kafka release, guessed from its API versions

	Brokers, Topics, Partitions, Groups int
	Records                             int64 // the number of offsets, including markers and compaction gaps
	Bytes                               int64 // the size of one replica, estimated from samples; -1 if unknown

	Findings []Finding // the most severe first
}

// Severity says how much a finding matters.
type Severity string

// The severities. Error means that something would not be copied, or would not work in this cluster. Warning means that
// the operator must make a decision before the promotion.
const (
	Error   Severity = "error"
	Warning Severity = "warning"
	Info    Severity = "info"
)

// Finding is one result of a check.
type Finding struct {
	Severity        Severity
	Code            string // a stable identifier of the kind of finding
	Message, Advice string
	Names           []string // the affected topics, groups or other resources; sorted, at most maxNames
	Count           int      // the number of names, including those beyond maxNames
}

// maxNames limits the length of Finding.Names, to keep the report of a large cluster readable.
const maxNames = 100

// kind is a Finding without the names of the affected resources. Findings of the same kind are merged.
type kind struct {
	severity              Severity
	code, message, advice string
}

// because appends a cause to the message.
func (k kind) because(err error) kind {
	k.message += ": " + err.Error()
	return k
}

// findings holds the names of the affected resources for each kind of finding.
type findings map[kind][]string

func (f findings) add(k kind, names ...string) { f[k] = append(f[k], names...) }

func (f findings) sorted() (all []Finding) {
	for k, names := range f {
		slices.Sort(names)
		names = slices.Compact(names)
		all = append(all, Finding{k.severity, k.code, k.message, k.advice, names[:min(len(names), maxNames)], len(names)})
	}
	order := []Severity{Error, Warning, Info}
	slices.SortFunc(all, func(a, b Finding) int {
		return cmp.Or(slices.Index(order, a.Severity)-slices.Index(order, b.Severity), cmp.Compare(a.Code, b.Code),
			cmp.Compare(a.Message, b.Message))
	})
	return all
}
