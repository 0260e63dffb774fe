package reassign

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/firnlog/firn/cluster/balance"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
)

// The statuses of a Report.
const (
	statusPlanned    = "planned"
	statusDone       = "done"
	statusIncomplete = "incomplete"
)

// Report describes a plan or its outcome.
type Report struct {
	Status      string          `json:"status"` // planned, done or incomplete
	Moves       []MoveReport    `json:"moves"`
	Directories []DirectoryMove `json:"directories"`
	Bytes       int64           `json:"bytes"`    // copied between brokers
	Throttle    int64           `json:"throttle"` // bytes per second per broker; 0 means no limit
	// Seconds is the estimated minimum duration of a plan, or the actual duration of an execution. It is null for a plan
	// without a throttle.
	Seconds *float64       `json:"seconds"`
	Elected int            `json:"elected"` // partitions that got their preferred leader at the end
	Brokers []BrokerReport `json:"brokers"`
	Failed  []Failure      `json:"failed"`
	Notes   []string       `json:"notes"`
}

// MoveReport describes the reassignment of one partition.
type MoveReport struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	From      []int32 `json:"from"`
	To        []int32 `json:"to"`
	Bytes     int64   `json:"bytes"`
}

// DirectoryMove describes the move of a replica to another log directory on the same broker.
type DirectoryMove struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Broker    int32  `json:"broker"`
	Directory string `json:"directory"`
}

// BrokerReport is a broker's load before and after the moves.
type BrokerReport struct {
	Broker int32      `json:"broker"`
	Rack   string     `json:"rack"`
	Before LoadReport `json:"before"`
	After  LoadReport `json:"after"`
}

// LoadReport is the JSON form of balance.Load.
type LoadReport struct {
	Replicas int   `json:"replicas"`
	Leaders  int   `json:"leaders"`
	Bytes    int64 `json:"bytes"`
}

// Failure is a partition that could not be reassigned.
type Failure struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Error     string `json:"error"`
	err       error
}

func failure(id kafka.TopicPartition, err error) Failure {
	return Failure{Topic: id.Topic, Partition: id.Partition, Error: err.Error(), err: err}
}

func reportMove(move balance.Move) MoveReport {
	return MoveReport{
		Topic: move.Partition.Topic, Partition: move.Partition.Partition, From: convert[int32](move.From),
		To: convert[int32](move.To), Bytes: balance.Bytes(move),
	}
}

func reportDirectories(dirs map[replica]string) []DirectoryMove {
	reported := []DirectoryMove{}
	for _, at := range slices.SortedFunc(maps.Keys(dirs), func(a, b replica) int {
		return cmp.Or(a.partition.Compare(b.partition), cmp.Compare(a.broker, b.broker))
	}) {
		reported = append(reported, DirectoryMove{at.partition.Topic, at.partition.Partition, int32(at.broker), dirs[at]})
	}
	return reported
}

// Report describes the plan, given a throttle in bytes per second.
func (w *Work) Report(rate int64) *Report {
	r := &Report{
		Status: statusPlanned, Moves: []MoveReport{}, Directories: reportDirectories(w.dirs),
		Bytes: balance.Bytes(w.moves...), Throttle: rate, Brokers: []BrokerReport{},
		Failed: append([]Failure{}, w.stuck...), Notes: []string{},
	}
	byPartition := moves{}
	for _, move := range w.moves {
		byPartition[move.Partition] = move
	}
	for _, move := range byPartition.sorted() {
		r.Moves = append(r.Moves, reportMove(move))
	}
	if rate > 0 {
		r.Seconds = new(balance.Duration(w.moves, rate).Seconds())
	}
	cluster := balance.Cluster{Partitions: w.survey.Partitions}
	before, after := cluster.Loads(nil), cluster.Loads(w.moves)
	ids := slices.Collect(maps.Keys(before))
	for _, b := range w.survey.Registered {
		ids = append(ids, b.ID)
	}
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		b := cmp.Or(w.survey.Broker(id), &Broker{})
		r.Brokers = append(r.Brokers, BrokerReport{int32(id), b.Rack, LoadReport(before[id]), LoadReport(after[id])})
		if b.Away && after[id].Replicas > 0 {
			r.note("broker %d is down and keeps its replicas: `firn broker drain %d` re-replicates them to other brokers",
				id, id)
		}
	}
	w.checkRoom(r)
	if len(w.survey.moving) > 0 {
		r.note("%s in progress, counted as complete", human.Count(len(w.survey.moving), "reassignment"))
	}
	if w.survey.Hidden != nil {
		r.note("%v", w.survey.Hidden)
	}
	return r
}

// checkRoom adds a note for each broker that would receive more bytes than it has free.
func (w *Work) checkRoom(r *Report) {
	gets := map[kafka.BrokerID]int64{}
	for _, move := range w.moves {
		for _, id := range move.Added() {
			gets[id] += move.Tail
		}
	}
	for _, b := range w.survey.Registered {
		if b.FreeBytes != nil && *b.FreeBytes > 0 && gets[b.ID] > *b.FreeBytes {
			r.note("broker %d receives %s, but its disks have only %s free",
				b.ID, human.Bytes(gets[b.ID]), human.Bytes(*b.FreeBytes))
		}
	}
}

func (r *Report) note(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

// Err returns an error if any partition could not be reassigned.
func (r *Report) Err() error {
	if len(r.Failed) == 0 {
		return nil
	}
	err := fmt.Errorf("%s cannot be reassigned: %w", human.Count(len(r.Failed), "partition"), r.Failed[0].err)
	if len(r.Moves)+len(r.Directories) > 0 {
		return cli.Partial(err)
	}
	return err
}

// summary returns a one-line summary of the plan or its outcome.
func (r *Report) summary() string {
	parts := human.Count(len(r.Moves), "partition")
	if len(r.Directories) > 0 {
		parts += fmt.Sprintf(" (and %s between directories)", human.Count(len(r.Directories), "replica"))
	}
	took := time.Duration(*cmp.Or(r.Seconds, new(float64)) * float64(time.Second)).Round(100 * time.Millisecond)
	switch {
	case len(r.Moves)+len(r.Directories) == 0 && r.Status == statusIncomplete:
		return "No reassignment has completed"
	case len(r.Moves)+len(r.Directories) == 0 && r.Elected > 0:
		return "Nothing to move; preferred leaders were elected for " + human.Count(r.Elected, "partition")
	case len(r.Moves)+len(r.Directories) == 0:
		return "Nothing to move"
	case r.Status != statusPlanned:
		return fmt.Sprintf("Moved %s, %s copied in %v", parts, human.Bytes(r.Bytes), took)
	case r.Bytes == 0:
		return parts + " to move, nothing to copy between brokers"
	case r.Throttle == 0:
		return fmt.Sprintf("%s to move, %s to copy without a throttle", parts, human.Bytes(r.Bytes))
	}
	return fmt.Sprintf("%s to move, %s to copy: about %v at %s/s per broker", parts, human.Bytes(r.Bytes), took,
		human.Bytes(r.Throttle))
}

// WriteText prints the brokers' loads, any failures and a summary. It lists the individual moves only for a plan that
// has not been executed.
func (r *Report) WriteText(w io.Writer) error {
	var rows [][]string
	if r.Status == statusPlanned {
		for _, m := range r.Moves {
			rows = append(rows, append(m.row(), human.Bytes(m.Bytes)))
		}
		if err := section(w, []string{"TOPIC", "PARTITION", "FROM", "TO", "TO COPY"}, rows); err != nil {
			return err
		}
		if err := writeDirectories(w, r.Directories); err != nil {
			return err
		}
	}
	rows = nil
	for _, b := range r.Brokers {
		rows = append(rows, []string{
			strconv.Itoa(int(b.Broker)), cli.OrDash(b.Rack), change(b.Before.Replicas, b.After.Replicas),
			change(b.Before.Leaders, b.After.Leaders), change(human.Bytes(b.Before.Bytes), human.Bytes(b.After.Bytes)),
		})
	}
	if err := section(w, []string{"BROKER", "RACK", "REPLICAS", "LEADERS", "BYTES"}, rows); err != nil {
		return err
	}
	for _, failed := range r.Failed {
		fmt.Fprintln(w, "not reassigned:", failed.Error)
	}
	return conclude(w, r.summary(), r.Notes)
}

func (m MoveReport) row() []string {
	return []string{m.Topic, strconv.Itoa(int(m.Partition)), cli.JoinIDs(m.From), cli.JoinIDs(m.To)}
}

func writeDirectories(w io.Writer, dirs []DirectoryMove) error {
	var rows [][]string
	for _, d := range dirs {
		rows = append(rows, []string{d.Topic, strconv.Itoa(int(d.Partition)), strconv.Itoa(int(d.Broker)), d.Directory})
	}
	return section(w, []string{"TOPIC", "PARTITION", "BROKER", "TO DIRECTORY"}, rows)
}

// section prints a table followed by an empty line. It prints nothing if there are no rows.
func section(w io.Writer, header []string, rows [][]string) error {
	if len(rows) == 0 {
		return nil
	}
	if err := cli.Table(w, header, rows); err != nil {
		return err
	}
	_, err := fmt.Fprintln(w)
	return err
}

func conclude(w io.Writer, summary string, notes []string) error {
	for _, note := range notes {
		summary += "\nnote: " + note
	}
	_, err := fmt.Fprintln(w, summary)
	return err
}

func change[T comparable](before, after T) string {
	if before == after {
		return fmt.Sprint(before)
	}
	return fmt.Sprint(before, " -> ", after)
}
