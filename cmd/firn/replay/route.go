package replay

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record/selector"
	"github.com/firnlog/firn/cmd/firn/importer"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/cmd/firn/scan"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/schema"
)

// sourceVerb stands for the name of the source topic in --to.
const sourceVerb = "%t"

func targetOf(pattern, source string) string { return strings.ReplaceAll(pattern, sourceVerb, source) }

// route is one source topic with its target. Each has its own plan and position, whereas the order, the pace and the
// transactions are the job's.
type route struct {
	*job
	index  int // in job.routes
	source *reader.Source
	to     string
	target *importer.Target

	filter      selector.Criteria // with the window of the plan
	byKey       kgo.TopicPartitioner
	schemas     schema.Comparison
	expiryNotes []string // what delays the expiry of the records in the target

	plan      plan
	round     int             // of the plan that this run has made, or -1
	logStarts map[int32]int64 // of the source, when this run made that plan
	starts    map[int32]int64 // where the sender starts in each partition
	position  *importer.Position
	result    topicReplayed

	sent, committed tally
	attempted       tally // what the last commit covers, which may have taken effect although it failed
}

func (j *job) addRoute(topic string, source *reader.Source) *route {
	to := targetOf(j.toPattern, topic)
	r := &route{
		job: j, index: len(j.routes), source: source, to: to, filter: j.criteria, round: -1,
		byKey: kgo.StickyKeyPartitioner(nil).ForTopic(to), result: topicReplayed{Topic: topic, To: to},
	}
	r.schemas, j.routes = r.compareSchemas(), append(j.routes, r)
	return r
}

func (j *job) routesWith(holds func(*route) bool) []*route {
	return slices.DeleteFunc(slices.Clone(j.routes), func(r *route) bool { return !holds(r) })
}

// targets returns the sorted names of the target topics.
func (j *job) targets() (names []string) {
	for _, r := range j.routes {
		names = append(names, r.to)
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// fraction returns the share of the offsets that are done.
func (j *job) fraction() float64 {
	var done, all float64
	for _, r := range j.routes {
		for _, s := range r.plan.Spans {
			done, all = done+float64(min(s.next, s.end)-s.first), all+float64(s.end-s.first)
		}
	}
	return done / max(all, 1)
}

// each calls do for the routes until it fails.
func each(routes []*route, do func(*route) error) error {
	for _, r := range routes {
		if err := do(r); err != nil {
			return r.blame(err)
		}
	}
	return nil
}

// label adds the source topic to a message, if there are several.
func (r *route) label(text string) string {
	if len(r.routes) == 1 {
		return text
	}
	return r.source.Topic + ": " + text
}

func (r *route) blame(err error) error { return fmt.Errorf("%s%w", r.label(""), err) }

func (r *route) note(text string) { r.job.note(r.label(text)) }

// lane is a span of a route's plan.
type lane struct {
	route *route
	span  *span
}

// lanesOf returns the unfinished spans of the routes, and in the same order what a scan has to read of them.
func lanesOf(routes []*route) (lanes []lane, spans []scan.Span) {
	for _, r := range routes {
		topic := &scan.Topic{Name: r.source.Topic, Log: r.source.Log, Window: r.plan.Window, NewMatch: r.newMatch}
		for i, s := range r.plan.Spans {
			if s.next < s.end {
				lanes = append(lanes, lane{r, &r.plan.Spans[i]})
				spans = append(spans, scan.Span{Topic: topic, Partition: s.partition, Next: s.next, End: s.end})
			}
		}
	}
	return lanes, spans
}

// lacks describes the selected records that the replay could not copy, if any.
func (r *route) lacks() string {
	text := r.plan.Gap
	if r.result.Missing > 0 {
		text = joinGaps(text, fmt.Sprintf("the replay lacks %s that the source no longer had",
			human.Count(int(r.result.Missing), "offset")))
	}
	if r.plan.Unread > 0 {
		text = joinGaps(text, fmt.Sprintf("the replay lacks %s that only the backup had, which --no-broker cannot read",
			human.Count(int(r.plan.Unread), "offset")))
	}
	if text == "" {
		return ""
	}
	return r.label(text)
}

// start makes or loads the plan.
func (r *route) start() error {
	r.result.Group = r.position.Group
	r.result.Earlier, r.result.Done = r.position.Committed()
	if r.position.MayRepeat && !r.allowDuplicates {
		return fmt.Errorf("a restore of topic %s has kept records that this replay may have sent, but has no position for. "+
			"Pass --allow-duplicates if it did not run before the restore, or to send them again. Otherwise use a new topic",
			r.to)
	}
	if r.position.State != "" {
		return r.resume()
	}
	return r.begin()
}

func (r *route) begin() error {
	r.round = 0
	if err := r.newPlan(); err != nil {
		return err
	}
	if err := r.checkPartitions(); err != nil {
		return err
	}
	return r.prepareSource()
}

func (r *route) resume() (err error) {
	if r.plan, err = parsePlan(r.position.State); err != nil {
		return fmt.Errorf("group %s: %w", r.position.Group, err)
	}
	changed := r.changedFlag()
	r.filter.Window, r.result.Missing = r.plan.Window, r.plan.Missing
	which := "this replay"
	if !r.plan.Window.IsZero() {
		which += fmt.Sprintf(" (%s)", r.plan.Window)
	}
	switch {
	case changed != "":
		return fmt.Errorf("%s began with %s: keep that, or start another with --id NAME", which, changed)
	case r.result.Done && r.owesWindow():
		return nil
	case r.result.Done:
		r.note(which + " is already done; --id NAME starts another")
		return nil
	case r.position.Lost:
		r.note("the target has lost all records of " + which + ", so they are sent again")
		r.plan.restart()
	default:
		r.note(fmt.Sprintf("continuing %s after %s", which, human.Count(int(r.result.Earlier), "record")))
	}
	return r.prepare()
}

// prepare checks and pins the records that an earlier run or attempt has left.
func (r *route) prepare() error {
	if err := r.checkSource(r.plan.pending()); err != nil {
		return err
	}
	return r.prepareSource()
}

// changedFlag returns "" if this run's flags are compatible with the stored plan. Otherwise it describes the flag of
// the first run that the user must repeat.
func (r *route) changedFlag() string {
	switch first, now := r.plan.Window, r.filter.Window; {
	case r.plan.Repartition > 0 != r.repartition:
		return fmt.Sprint("--repartition=", !r.repartition)
	case r.plan.CopySchemas != r.copySchemas:
		return r.plan.CopySchemas.given()
	case r.plan.NoBroker && r.source.Client != nil:
		return "--no-broker"
	case first.LatenessLimited && (!now.LatenessLimited || now.MaxLatenessMs > first.MaxLatenessMs):
		return "that --max-lateness"
	}
	return ""
}
