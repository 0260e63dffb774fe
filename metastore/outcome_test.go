package metastore

import (
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// overTheNetwork gives an outcome as a node gets it that has sent its command to the leader.
func overTheNetwork(t *testing.T, result any, err error) (any, error) {
	t.Helper()
	data, encodingErr := encodeOutcome(7, applied{result: result, err: err})
	if encodingErr != nil {
		t.Fatal(encodingErr)
	}
	index, outcome, parseErr := parseOutcome(data)
	if parseErr != nil || index != 7 {
		t.Fatalf("index %d, %v", index, parseErr)
	}
	return outcome.result, outcome.err
}

// worded returns a sentinel with the text that it has in the golden file. Nodes identify it by number, not by text.
func worded(text string, sentinel error) error {
	code, _ := errors.AsType[kafka.Errno](sentinel)
	return &foreignError{text: text + ": " + code.Error(), code: code, sentinel: sentinel}
}

func TestOutcomesKeepTheirEncoding(t *testing.T) {
	moved := worded("the tier state has moved on", command.ErrTierMoved)
	rejected := fmt.Errorf("topic %q: %w", "a", kafka.TopicAlreadyExists)
	outcomes := []applied{
		{},
		{err: errors.New("no code")},
		{err: fmt.Errorf("partition: %w", moved), result: image.TierState{Start: 1, End: 9, Version: 3}},
		{err: command.ErrUploadNotReserved},
		{err: command.ErrTierNotOpen},
		{err: worded("there is no such pin", command.ErrNoPin)},
		{err: fmt.Errorf("%w: the disk", ErrUnknownOutcome)},
		{err: worded("this node does not lead the metadata quorum", ErrNotLeader)},
		{err: ErrStopped},
		{result: id("c")},
		{result: int64(-3)},
		{result: command.BrokerRegistration{Epoch: 12}},
		{result: command.ProducerIDBlock{First: 1000, End: 2000}},
		{result: []command.TopicResult{{ID: id("a"), Name: "a", Err: rejected}, {ID: id("b"), Name: "b"}}},
		{result: command.EpochsBumped{Partitions: 5}},
		{result: command.ReservationsLapsed{Uploads: 6}},
		{result: command.PartitionsChanged{Changed: 7, Outdated: []int{3, 300}}},
		{result: []byte("answer")},
	}
	var text strings.Builder
	for _, outcome := range outcomes {
		data, err := encodeOutcome(300, outcome)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&text, "%s\n", hex.EncodeToString(data))
	}
	path := filepath.Join("testdata", "outcomes.golden")
	if rewriting() {
		if err := os.WriteFile(path, []byte(text.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	golden, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(golden), text.String()); diff != "" {
		t.Errorf("the encoding has changed (-golden +now):\n%s", diff)
	}
	for i, line := range strings.Fields(string(golden)) {
		data, _ := hex.DecodeString(line)
		expectOutcome(t, data, outcomes[i])
	}
}

func expectOutcome(t *testing.T, data []byte, want applied) {
	t.Helper()
	index, got, err := parseOutcome(data)
	if err != nil || index != 300 {
		t.Fatalf("index %d, %v", index, err)
	}
	if diff := cmp.Diff(outcomeText(want.result, want.err), outcomeText(got.result, got.err)); diff != "" {
		t.Errorf("an outcome reads back differently (-want +got):\n%s", diff)
	}
	for _, sentinel := range sentinels() {
		if sentinel != nil && errors.Is(want.err, sentinel) != errors.Is(got.err, sentinel) {
			t.Errorf("%v is another error than %v", got.err, want.err)
		}
	}
	for size := range data {
		if _, _, err := parseOutcome(data[:size]); err == nil {
			t.Errorf("an outcome is read from %d of its %d bytes", size, len(data))
		}
	}
}

func TestAResultWithoutAnEncodingIsAnError(t *testing.T) {
	if _, err := encodeOutcome(1, applied{result: struct{}{}}); err == nil {
		t.Error("a result of an unknown type is encoded")
	}
}
