//go:build integration && long

package clients

import (
	"context"
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/process"
)

// Streaming queries read the lost records, and continue from their checkpoints after the restore. Spark compares a
// checkpoint with the end offset itself, so a query that starts before the first new record cannot wait: it fails, or
// with failOnDataLoss=false continues at the restored end.
func TestLongSparkReadsAcrossTheGapOfARestore(t *testing.T) {
	home := process.Program(t, "FIRN_SPARK", filepath.Join("..", "..", ".cache", "spark"))
	c := startDoomedCluster(t)
	spark := startSpark(t, home, c.brokers(t))
	byReader := c.prepareGaps("spark")
	topics := byReader["spark"]
	plain, transactional := topics[0], topics[1]
	stream := func(topic *gapTopic, tolerant bool) sparkRead {
		read := newSparkRead(topic, 0)
		read.Checkpoint, read.Tolerant = t.TempDir(), tolerant
		spark.expect("before the disaster", read, topic.committed)
		return read
	}
	late, lateCommitted := stream(plain, false), stream(transactional, false)
	early, tolerant := stream(plain, false), stream(plain, true)

	c.cluster.LoseDisks()
	c.restoreGaps(byReader)
	for _, topic := range topics {
		spark.expect("before the first new record", newSparkRead(topic, 0), topic.committed)
	}
	spark.expect("before the first new record", tolerant, nil)
	spark.expectDataLoss("before the first new record", early)

	writeAboveTheGap(t, c.brokers(t), topics)
	for _, topic := range topics {
		spark.expect("after new records", newSparkRead(topic, 0), topic.committed)
		spark.expect("after new records", newSparkRead(topic, topic.stored), topic.from(topic.restoredEnd))
	}
	spark.expect("after new records", late, plain.from(plain.restoredEnd))
	spark.expect("after new records", lateCommitted, transactional.from(transactional.restoredEnd))
	spark.expect("after new records", tolerant, plain.from(plain.restoredEnd))
	spark.expectDataLoss("after new records", early) // its checkpoint has the failed batch
	early.Tolerant = true
	spark.expect("after new records", early, plain.from(plain.restoredEnd))
	spark.session.End()
}

// sparkRead is a line for gap_spark.py.
type sparkRead struct {
	Topic      string `json:"topic"`
	Start      int64  `json:"start"`
	Isolation  string `json:"isolation"`
	Checkpoint string `json:"checkpoint"`
	Tolerant   bool   `json:"tolerant"` // failOnDataLoss=false
}

func newSparkRead(topic *gapTopic, start int64) sparkRead {
	read := sparkRead{Topic: topic.name, Start: start, Isolation: "read_uncommitted"}
	if topic.transactional {
		read.Isolation = "read_committed"
	}
	return read
}

type sparkResult struct {
	Records []heard `json:"records"`
	Error   string  `json:"error"`
}

type sparkSession struct {
	t       *testing.T
	session *process.Session
	lines   chan string
}

func startSpark(t *testing.T, home string, brokers *process.Node) *sparkSession {
	here, err := filepath.Abs(".")
	if err != nil {
		t.Fatal(err)
	}
	s := &sparkSession{t: t, lines: make(chan string)}
	s.session = process.Command{
		Path: filepath.Join(home, "bin", "python"),
		Args: []string{"-B", filepath.Join(here, "gap_spark.py"), brokers.Kafka},
		Env:  []string{"PYTHONPATH=" + filepath.Join(here, "..", "tables", "spark")}, Dir: t.TempDir(),
	}.Start(t, func(ctx context.Context, line []byte) {
		select {
		case s.lines <- string(line):
		case <-ctx.Done():
		}
	})
	return s
}

func (s *sparkSession) run(read sparkRead) sparkResult {
	s.t.Helper()
	request, err := json.Marshal(read)
	if err != nil {
		s.t.Fatal(err)
	}
	s.session.Tell(string(request))
	select {
	case line := <-s.lines:
		return decodeJSON[sparkResult](s.t, line)
	case <-time.After(2 * patience): // the first read includes Spark's startup
		s.t.Fatalf("Spark does not finish %+v", read)
		return sparkResult{}
	}
}

func (s *sparkSession) expect(when string, read sparkRead, want []heard) {
	s.t.Helper()
	if result := s.run(read); result.Error != "" || !slices.Equal(result.Records, want) {
		s.t.Errorf("%s, %+v has read%s\nwant%s\n%s",
			when, read, spellOffsets(result.Records), spellOffsets(want), result.Error)
	}
}

func (s *sparkSession) expectDataLoss(when string, read sparkRead) {
	s.t.Helper()
	if result := s.run(read); !strings.Contains(result.Error, "offset was changed from") || len(result.Records) > 0 {
		s.t.Errorf("%s, %+v has returned %+v, want only the error of failOnDataLoss", when, read, result)
	}
}
