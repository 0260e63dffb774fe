//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/integration/bench/report"
)

// tableRecordBytes is about the size of a flight as JSON.
const tableRecordBytes = 190

func importRows() (entries []entry) {
	metrics := []report.Metric{report.Rate, report.RateOfCore}
	for _, format := range []string{"jsonl", "csv"} {
		entries = append(entries, entry{Row: report.Row{
			Name: "import-" + format, Section: "Tables", Class: "B", Subject: "firn import", Base: "firn bench produce",
			What: "190 B flight records of 10 fields are imported from " +
				"a " + format + " file to one partition, compared with producing as " +
				"many records of that size from memory in the same batches. Whole commands are timed. MB count record values, " +
				"and the core is the client's",
			Metrics: metrics, Goals: []report.Goal{{Metric: report.Rate, Value: 1}}, ByName: true, Seconds: 90,
		}, run: func(ctx context.Context, b *bench) (report.Result, error) { return b.importRow(ctx, format) }})
	}
	return entries
}

// flightsFile has flights in random order.
type flightsFile struct {
	name        string
	rows, bytes int64 // as JSON
}

func (b *bench) writeFlights(format string) (flightsFile, error) {
	f := flightsFile{name: filepath.Join(b.dir, "flights."+format)}
	events, lines := b.events.Events, [][]byte(b.events.Events)
	var text bytes.Buffer
	if format == "csv" {
		lines = nil
		for _, event := range events {
			var names, values []string
			for field := range strings.SplitSeq(strings.ReplaceAll(strings.Trim(string(event), "{}\n"), `"`, ""), ",") {
				name, value, _ := strings.Cut(field, ":")
				names, values = append(names, name), append(values, strings.TrimPrefix(value, "null"))
			}
			if lines = append(lines, []byte(strings.Join(values, ","))); len(lines) == 1 {
				text.WriteString(strings.Join(names, ",") + "\n")
			}
		}
	}
	for random := rand.New(rand.NewPCG(1, 1)); f.bytes < b.options.effort.mostPerRun/2; f.rows++ {
		i := random.IntN(len(events))
		text.Write(bytes.TrimSpace(lines[i]))
		text.WriteByte('\n')
		f.bytes += int64(len(bytes.TrimSpace(events[i])))
	}
	return f, os.WriteFile(f.name, text.Bytes(), 0o644)
}

// commandSide runs a command of firn that must move all flights of a file.
func (b *bench) commandSide(r *running, f flightsFile, args ...string) *side {
	args = append(args, "-b", r.Address, "-f", "json")
	return &side{run: func(ctx context.Context, _ int64) (int64, report.Values, error) {
		cmd, began := exec.CommandContext(ctx, b.options.firn, args...), time.Now()
		var messages bytes.Buffer
		cmd.Stderr = &messages
		output, err := cmd.Output()
		if err != nil {
			return 0, nil, fmt.Errorf("firn %s: %w: %s", args[0], err, &messages)
		}
		values := exportRates(f.bytes, time.Since(began), cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())
		var did struct {
			Records int64
			Results struct{ Records int64 }
		}
		if json.Unmarshal(output, &did) != nil || max(did.Records, did.Results.Records) != f.rows {
			return 0, nil, fmt.Errorf("firn %s has not moved %d records: %s", args[0], f.rows, output)
		}
		return f.bytes, values, nil
	}}
}

func (b *bench) importRow(ctx context.Context, format string) (report.Result, error) {
	r, err := b.broker(ctx, firnAuto)
	if err != nil {
		return report.Result{}, err
	}
	f, err := b.writeFlights(format)
	if err = errors.Join(err, r.sync()); err != nil {
		return report.Result{}, err
	}
	topic := b.topicName()
	subject := b.commandSide(r, f, "import", topic, f.name)
	base := b.commandSide(r, f, "bench", "produce", topic, "--warm-up", "0s", "-n", strconv.FormatInt(f.rows, 10),
		"-s", strconv.Itoa(tableRecordBytes))
	for _, s := range []*side{subject, base} {
		s.before = func(ctx context.Context) error { return r.createTopic(ctx, topic, 1, nil) }
		s.after = func(ctx context.Context) error { return r.drop(ctx, topic) }
	}
	if _, err := b.once(ctx, base); err != nil { // the first run pays for new pages
		return report.Result{}, err
	}
	result, err := b.compare(ctx, comparison{subject: *subject, base: base})
	return result, errors.Join(err, os.Remove(f.name))
}
