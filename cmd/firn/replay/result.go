package replay

import (
	"fmt"
	"io"
	"strings"

	"github.com/firnlog/firn/internal/human"
)

// replayed is the result of `firn replay`. Its numbers are the sums of those in Topics.
type replayed struct {
	Topic   string `json:"topic"` // several are separated by commas, as in To
	To      string `json:"to"`
	Group   string `json:"group"`   // consumer group that stores the progress of the first topic; empty in a dry run
	Records int64  `json:"records"` // committed by this run, or counted by a dry run
	Bytes   int64  `json:"bytes"`   // size of the keys, values and headers counted in Records
	Earlier int64  `json:"earlier"` // records that earlier runs have committed
	Missing int64  `json:"missing_offsets"`
	// Records of this run that a merge sent more than --lead before or after their time.
	OutOfOrder int64    `json:"out_of_order"`
	Done       bool     `json:"done"`
	DryRun     bool     `json:"dry_run"`
	Seconds    float64  `json:"seconds"`
	Notes      []string `json:"notes"`

	Topics []topicReplayed `json:"topics"`
}

// topicReplayed is the part of the result that belongs to one source topic.
type topicReplayed struct {
	Topic      string `json:"topic"`
	To         string `json:"to"`
	Group      string `json:"group"`
	Records    int64  `json:"records"`
	Bytes      int64  `json:"bytes"`
	Earlier    int64  `json:"earlier"`
	Missing    int64  `json:"missing_offsets"`
	OutOfOrder int64  `json:"out_of_order"`
	Done       bool   `json:"done"`
}

// summarize updates j.outcome from the routes, and returns it.
func (j *job) summarize() *replayed {
	sum := &j.outcome
	*sum = replayed{
		To: strings.Join(j.targets(), ","), Done: true, DryRun: sum.DryRun, Seconds: sum.Seconds, Notes: sum.Notes,
	}
	for i, r := range j.routes {
		one := r.result
		if i == 0 {
			sum.Topic, sum.Group = one.Topic, one.Group
		} else {
			sum.Topic += "," + one.Topic
		}
		sum.Records, sum.Bytes, sum.Earlier = sum.Records+one.Records, sum.Bytes+one.Bytes, sum.Earlier+one.Earlier
		sum.Missing, sum.OutOfOrder = sum.Missing+one.Missing, sum.OutOfOrder+one.OutOfOrder
		sum.Done, sum.Topics = sum.Done && one.Done, append(sum.Topics, one)
	}
	return sum
}

func (r *replayed) WriteText(w io.Writer) error {
	for _, t := range r.Topics {
		what := fmt.Sprintf("%s (%s) from %s to %s", human.Count(int(t.Records), "record"), human.Bytes(t.Bytes), t.Topic,
			t.To)
		text := fmt.Sprintf("replayed %s in %.2f s", what, r.Seconds)
		if r.DryRun {
			text = "would replay " + what
		} else if t.Earlier > 0 {
			text += fmt.Sprintf(", %d in earlier runs", t.Earlier)
		}
		if _, err := fmt.Fprintln(w, text); err != nil {
			return err
		}
	}
	return nil
}
