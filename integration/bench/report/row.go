package report

import (
	"cmp"
	"fmt"
	"path"
	"strings"
)

// Row is one line of comparison: a workload, what is measured of it, and what is wanted.
type Row struct {
	Name    string
	Section string
	// Class is what an acknowledgement means: A, in the page cache; B, after an fsync; – where none is waited for.
	Class string
	// What is the workload in a few words, with all settings that are not those of the page's begin.
	What string
	// Subject and Base are what is compared: firn and Kafka, or firn with and without something. Base is "" if there is
	// nothing to compare with.
	Subject, Base string
	Metrics       []Metric
	Goals         []Goal
	// Seconds are about how long a run takes.
	Seconds int
	// ByName rows run only when they are asked for.
	ByName bool
}

// ClassBToA is the class of a row whose subject waits for an fsync, and whose base does not.
const ClassBToA = "B ÷ A"

// DistantSection has the rows that compare firn with plain requests to a model of Amazon S3.
const DistantSection = "A model of Amazon S3"

// FailoverSection has the rows in which one of three nodes fails.
const FailoverSection = "Failover"

// kafkaFlushes reports whether the row compares with Kafka at flush.messages=1.
func (r Row) kafkaFlushes() bool { return r.Class == "B" && r.Base == "Kafka" }

// Metric names one number of a run, with its unit.
type Metric string

// What is measured. A MB is 10⁶ bytes, a GB 10⁹; megabytes and gigabytes are of record batches as they are sent.
const (
	Rate         Metric = "MB/s"
	RateOfCore   Metric = "MB/s per core"
	Messages     Metric = "messages/s"
	Commits      Metric = "commits/s"
	Transactions Metric = "transactions/s"
	Compiling    Metric = "JIT compilers, % of the core"
	CPUPerGB     Metric = "CPU-s/GB"
	P50          Metric = "p50, ms"
	P99          Metric = "p99, ms"
	P999         Metric = "p99.9, ms"
	Max          Metric = "max, ms"
	Busy         Metric = "broker's core busy, %"
	Resident     Metric = "resident, MB"
	Idle         Metric = "resident idle, MB"
	Loaded       Metric = "resident after load, MB"
	Switches     Metric = "context switches/GB"
	Calls        Metric = "read and write calls/GB"
	StartTime    Metric = "start to first acknowledgement, ms"
	StartCPU     Metric = "startup CPU-s"
	PerConnected Metric = "KiB/connection"

	ConsumedP50 Metric = "until consumed: p50, ms"
	ConsumedP99 Metric = "until consumed: p99, ms"
	ClientBusy  Metric = "client's core busy, %"
	Flushes     Metric = "flushes/s"
	BackedUp    Metric = "uploaded by the backup, MB/s"
	LongerStart Metric = "longer start, ms"

	Stored Metric = "stored, MB"

	Elapsed    Metric = "time, s"
	PerObject  Metric = "requests/object"
	Downloaded Metric = "downloaded, MB"

	Paused       Metric = "paused, %"
	Unthrottled  Metric = "unthrottled, MB/s"
	CaughtUp     Metric = "caught up after the load, s"
	MoreResident Metric = "more resident, MB"

	RdkafkaWait Metric = "librdkafka: longest wait, s"
	JavaWait    Metric = "Java: longest wait, s"
	FranzWait   Metric = "franz-go: longest wait, s"
)

// Goal is what a row should reach: of the ratio, or of the subject's own number.
type Goal struct {
	Metric   Metric
	Absolute bool // of the subject's median, not of the ratio
	AtMost   bool // or at least
	EachRun  bool // with Absolute and AtMost: of the subject's highest run, not of its median
	Value    float64
	// Unsaturated goals are not judged if a core was saturated.
	Unsaturated bool
}

func (g Goal) String() string {
	sign := "≥"
	if g.AtMost {
		sign = "≤"
	}
	text := fmt.Sprintf("%s %s", sign, number(g.Value))
	if g.EachRun {
		return "each run " + text
	}
	if g.Absolute {
		return "value " + text
	}
	return text
}

func (g Goal) met(value float64) bool {
	if g.AtMost {
		return value <= g.Value
	}
	return value >= g.Value
}

// Select picks rows by patterns of their names, as the path package matches them; "goals" is all but those by name and
// "all" is all. The order stays. An error names what matches nothing.
func Select(rows []Row, patterns string) ([]Row, error) {
	var chosen []Row
	unused := map[string]bool{}
	fields := strings.FieldsFunc(cmp.Or(patterns, "goals"), func(r rune) bool { return r == ',' || r == ' ' })
	for _, pattern := range fields {
		if _, err := path.Match(pattern, ""); err != nil {
			return nil, fmt.Errorf("row %q: %w", pattern, err)
		}
		unused[pattern] = true
	}
	for _, row := range rows {
		taken := false
		for _, pattern := range fields {
			matched, _ := path.Match(pattern, row.Name) // the patterns have been tried
			if matched || pattern == "all" || pattern == "goals" && !row.ByName {
				taken = true
				delete(unused, pattern)
			}
		}
		if taken {
			chosen = append(chosen, row)
		}
	}
	for _, pattern := range fields {
		if unused[pattern] {
			return nil, fmt.Errorf("no row is called %q; `make bench-kafka ROWS=list` lists them", pattern)
		}
	}
	return chosen, nil
}
