package importer

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/table/rowfile"
)

// job holds the state of one run of `firn import`.
type job struct {
	*request
	brokers       *cli.BrokerFlag
	clientOptions []kgo.Opt
	configs       map[string]string
	mapping       mapping
	topic         target
	messages      io.Writer
	progress      *cli.Progress
	result        imported
	samples       rowfile.Samples
	noted         map[string]bool
	resumed       map[string]bool // the content fingerprints that inputs of this run have used

	restores map[int32]epochs.Start // by partition, the first leader epoch after the latest restore; nil until needed
}

// imported is the result of `firn import`.
type imported struct {
	Topic    string         `json:"topic"`
	Records  int64          `json:"records"`  // committed by this run
	Bytes    int64          `json:"bytes"`    // size of the keys, values and headers that this run committed
	Earlier  int64          `json:"earlier"`  // records of these files that earlier runs have committed
	Rejected int64          `json:"rejected"` // number of rows rejected in all runs
	Seconds  float64        `json:"seconds"`
	Files    []importedFile `json:"files"`
}

type importedFile struct {
	File         string `json:"file"`
	Format       string `json:"format"`
	Group        string `json:"group"` // consumer group that stores the import position; empty for a stream
	Records      int64  `json:"records"`
	Earlier      int64  `json:"earlier"`
	Rejected     int64  `json:"rejected"`
	RejectedFile string `json:"rejected_file,omitempty"`
	Done         bool   `json:"done"`
	// Notes lists warnings and the reader's decisions on how to parse the file. Doubts counts the values or rows that may
	// have been misread. Both cover only this run.
	Notes  []string        `json:"notes"`
	Doubts []rowfile.Doubt `json:"doubts"`
}

func (i *imported) WriteText(w io.Writer) error {
	text := fmt.Sprintf("imported %s (%s) to %s in %.2f s", human.Count(int(i.Records), "record"), human.Bytes(i.Bytes),
		i.Topic, i.Seconds)
	if i.Earlier > 0 {
		text += fmt.Sprintf(", %d in earlier runs", i.Earlier)
	}
	if i.Rejected > 0 {
		text += fmt.Sprintf(", %d rejected", i.Rejected)
	}
	_, err := fmt.Fprintln(w, text)
	return err
}

func (j *job) run(ctx context.Context, inputs []*input) (*imported, error) {
	began := time.Now()
	defer func() {
		for _, in := range inputs {
			in.close()
		}
	}()
	found, err := j.survey(ctx, inputs)
	if err != nil {
		return nil, err
	}
	if err := j.prepareTopic(ctx, found); err != nil {
		return nil, err
	}
	if !j.noProgress {
		j.progress = cli.NewProgress(j.messages, began)
	}
	j.result = imported{Topic: j.topic.name, Files: []importedFile{}}
	defer func() {
		j.progress.End()
		j.result.Seconds = time.Since(began).Seconds()
	}()
	for _, in := range inputs {
		if err := j.send(ctx, in); err != nil {
			return &j.result, fmt.Errorf("%s: %w", in.name, err)
		}
		in.close()
	}
	for _, file := range j.result.Files {
		if file.Rejected > 0 {
			return &j.result, cli.Partial(fmt.Errorf("%s rejected: see %s for the first, with the reason",
				human.Count(int(j.result.Rejected), "row"), file.RejectedFile))
		}
	}
	return &j.result, nil
}

// send imports the rows of one input that earlier runs have not committed.
func (j *job) send(ctx context.Context, in *input) error {
	if err := in.open(ctx, j.reading); err != nil {
		return err
	}
	j.samples.Apply(in.reader)
	name, producer, err := j.resume(ctx, in)
	if err != nil {
		return err
	}
	defer producer.close()
	warning, err := j.staleWarning(in, producer)
	if err != nil {
		return err
	}
	if err := j.checkPosition(in, producer); err != nil {
		return err
	}
	start := producer.committed
	s := &sender{job: j, in: in, producer: producer, at: start, rejects: newRejects(in, j.rejected, name)}
	defer s.rejects.close()
	defer s.report(start)
	if warning != "" {
		j.note(in.name + ": " + warning)
		s.notes = append(s.notes, warning)
	}
	switch {
	case start.Done:
		j.note(in.name + ": this content is already imported; --id NAME imports it again")
		return nil
	case start.row > 0:
		j.note(fmt.Sprintf("%s: resuming after %s %d", in.name, in.reader.Unit(), start.row))
	case in.stream != nil:
		j.note(in.name + " is not a file, so this import cannot resume after a failure")
	}
	if err = s.Run(ctx); err == nil && s.at.row == 0 {
		j.note(in.name + ": it has no rows")
	}
	if err != nil && in.stream == nil && producer.committed.row > 0 {
		j.note(fmt.Sprintf("%s: imported up to %s %d; the same command resumes from there if the file is unchanged",
			in.name, in.reader.Unit(), producer.committed.row))
	}
	return err
}

// resume connects the producer of an input, and returns the fingerprint under which its position is stored. The
// fingerprint covers the content and any fields taken from the path, such as day=1. If an earlier run imported the
// content without those fields, the first file with that content resumes from that run's position.
func (j *job) resume(ctx context.Context, in *input) (name string, p *producer, err error) {
	if name, err = fingerprint(ctx, in, j.topic, j.id); err != nil {
		return "", nil, err
	}
	if len(in.constants) > 0 {
		own := withConstants(name, in.constants)
		if p, err = j.connect(ctx, own, in); err != nil || p.committed != (position{}) || j.resumed[name] {
			return own, p, err
		}
		switch started, err := p.hasPosition(namePrefix + name); {
		case err != nil:
			p.close()
			return "", nil, err
		case !started:
			return own, p, nil
		}
		p.close()
		j.note(in.name + ": an earlier run has sent rows of this content without the fields of its directories")
	}
	if j.resumed == nil {
		j.resumed = map[string]bool{}
	}
	j.resumed[name] = true
	p, err = j.connect(ctx, name, in)
	return name, p, err
}

// noteOnce prints a note, unless it is empty or was already printed.
func (j *job) noteOnce(text string) {
	if text == "" || j.noted[text] {
		return
	}
	if j.noted == nil {
		j.noted = map[string]bool{}
	}
	j.noted[text] = true
	j.note(text)
}

func (j *job) note(text string) {
	j.progress.End()
	fmt.Fprintf(j.messages, "firn: %s\n", text)
}
