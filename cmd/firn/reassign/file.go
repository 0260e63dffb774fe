package reassign

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cluster/balance"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/textfile"
)

// file is a JSON file in the format of kafka-reassign-partitions. It lists either the target replicas of partitions, or
// the topics to generate a plan for.
type file struct {
	Version    *int        `json:"version"`
	Partitions []fileEntry `json:"partitions"`
	Topics     []struct {
		Topic string `json:"topic"`
	} `json:"topics,omitempty"`
}

type fileEntry struct {
	Topic     string   `json:"topic"`
	Partition *int32   `json:"partition"`
	Replicas  []*int32 `json:"replicas"` // pointers, so that a JSON null is not read as broker 0
	LogDirs   []string `json:"log_dirs"` // the log directory of each replica
}

const (
	// anyDirectory lets the broker choose a replica's log directory.
	anyDirectory = "any"
	// maxFileBytes limits the size of a plan file. It is enough for a million partitions.
	maxFileBytes = 128 << 20
	fileExample  = `{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1,2]}]}`
)

func (e fileEntry) id() kafka.TopicPartition {
	return kafka.TopicPartition{Topic: e.Topic, Partition: *e.Partition}
}

func (e fileEntry) brokers() (ids []kafka.BrokerID) {
	for _, id := range e.Replicas {
		ids = append(ids, kafka.BrokerID(*id))
	}
	return ids
}

// readFile reads and validates a plan file. The name "-" means standard input.
func readFile(cmd *cobra.Command, name string) (*file, error) {
	in := cmd.InOrStdin()
	if name != "-" {
		opened, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer opened.Close()
		in = opened
	}
	read, err := parseFile(in)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return read, nil
}

func parseFile(in io.Reader) (*file, error) {
	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(in), maxFileBytes+1))
	switch {
	case err != nil:
		return nil, err
	case len(text) > maxFileBytes:
		return nil, fmt.Errorf("it is larger than %d MiB: split it", maxFileBytes>>20)
	case len(bytes.TrimSpace(text)) == 0:
		return nil, errors.New("it is empty; a plan looks like " + fileExample)
	case bytes.Contains(text, []byte("Proposed partition reassignment")):
		return nil, errors.New("it contains the headings that kafka-reassign-partitions --generate prints: keep only the " +
			`JSON below "Proposed partition reassignment configuration"`)
	case !textfile.Valid(text):
		return nil, textfile.Check(text)
	}
	var read file
	if err := json.Unmarshal(text, &read); err != nil {
		return nil, jsonError(text, err)
	}
	return &read, read.check()
}

// jsonError adds the line and column in text, and a hint, to a JSON syntax or type error.
func jsonError(text []byte, err error) error {
	at := func(offset int64) string {
		before := text[:min(max(offset-1, 0), int64(len(text)))]
		return fmt.Sprintf("line %d, column %d", 1+bytes.Count(before, []byte("\n")),
			len(before)-bytes.LastIndexByte(before, '\n'))
	}
	if syntax, is := errors.AsType[*json.SyntaxError](err); is {
		return fmt.Errorf("%s: %w; it must be plain JSON, with straight quotes and no comments", at(syntax.Offset), err)
	}
	if wrong, is := errors.AsType[*json.UnmarshalTypeError](err); is {
		kinds := map[reflect.Kind]string{reflect.Struct: "an object", reflect.Slice: "an array", reflect.String: "a string"}
		return fmt.Errorf("%s: %s has a JSON %s where %s is expected; a plan looks like %s", at(wrong.Offset),
			cmp.Or(wrong.Field, "the file"), wrong.Value, cmp.Or(kinds[wrong.Type.Kind()], "an integer"), fileExample)
	}
	return err
}

// check validates the file without contacting the cluster.
func (f *file) check() error {
	switch {
	case f.Version != nil && *f.Version != 1:
		return fmt.Errorf("unsupported version %d: use 1", *f.Version)
	case f.Partitions == nil && len(f.Topics) == 0:
		return errors.New(`it names no "partitions" and no "topics"; a plan looks like ` + fileExample)
	case f.Partitions != nil && f.Topics != nil:
		return errors.New(`it has "partitions" and "topics": keep one of them`)
	}
	seen := map[kafka.TopicPartition]bool{}
	for i, entry := range f.Partitions {
		if entry.Topic == "" || entry.Partition == nil || len(entry.Replicas) == 0 || slices.Contains(entry.Replicas, nil) {
			return fmt.Errorf(`entry %d of "partitions" needs a "topic", a "partition" and the ids of its "replicas"`, i+1)
		}
		id, brokers := entry.id(), entry.brokers()
		slices.Sort(brokers)
		switch {
		case seen[id]:
			return fmt.Errorf("%s is listed twice: keep one entry", id)
		case len(slices.Compact(brokers)) < len(entry.Replicas):
			return fmt.Errorf(`%s lists a broker twice in its "replicas"`, id)
		case len(entry.LogDirs) > 0 && len(entry.LogDirs) != len(entry.Replicas):
			return fmt.Errorf(`%s has %d "log_dirs" for %d "replicas": specify a path or "any" for each`, id, len(entry.LogDirs),
				len(entry.Replicas))
		}
		seen[id] = true
	}
	return nil
}

// fileText encodes moves in the JSON format of kafka-reassign-partitions, one partition per line.
func fileText(all []balance.Move, dirs map[replica]string) []byte {
	var lines []string
	for _, move := range all {
		entry := fileEntry{Topic: move.Partition.Topic, Partition: &move.Partition.Partition}
		for _, id := range move.To {
			entry.Replicas = append(entry.Replicas, new(int32(id)))
			entry.LogDirs = append(entry.LogDirs, cmp.Or(dirs[replica{move.Partition, id}], anyDirectory))
		}
		line, _ := json.Marshal(entry) // cannot fail for strings and numbers
		lines = append(lines, "\n  "+string(line))
	}
	return []byte(`{"version":1,"partitions":[` + strings.Join(lines, ",") + "\n]}\n")
}
