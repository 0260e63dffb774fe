package report

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Values are the numbers of one run.
type Values map[Metric]float64

// Round leaves the digits that mean something.
func (v Values) Round() {
	const digits = 5
	for metric, n := range v {
		if rounded, err := strconv.ParseFloat(strconv.FormatFloat(n, 'g', digits, 64), 64); err == nil {
			v[metric] = rounded
		}
	}
}

// Block is some runs close to each other in time; a ratio is taken within it. Runs of one side are averaged.
type Block struct {
	Base    []Values `json:"base,omitempty"`
	Subject []Values `json:"subject"`
}

// Excess is by how much the subject's runs are above those of the base, which count as 0 if they lack the metric.
func (b Block) Excess(metric Metric) float64 {
	subject, _ := SpreadOf(of(metric, b.Subject))
	base, _ := SpreadOf(of(metric, b.Base))
	return max(subject.Median-base.Median, 0)
}

// Result is what a row's last run gave.
type Result struct {
	Taken  string `json:"taken"`  // the day
	Commit string `json:"commit"` // of firn
	// Processor and Kernel are those of the machine at the time, and Effort the one that was asked for, if it was not
	// the default.
	Processor string  `json:"processor,omitempty"`
	Kernel    string  `json:"kernel,omitempty"`
	Effort    string  `json:"effort,omitempty"`
	Seconds   float64 `json:"seconds"`
	Blocks    []Block `json:"blocks,omitempty"`
	// Default are runs of firn with its own flush policy, where the row sets another.
	Default []Values `json:"default,omitempty"`
	// Foreign is the share of the machine that others used, from 0 to 1: the median of all runs.
	Foreign float64 `json:"foreign"`
	// WarmUp is how many GB went before, and Unsteady says that Kafka's warm-up did not converge.
	WarmUp   float64 `json:"warmUpGB,omitempty"`
	Unsteady bool    `json:"unsteady,omitempty"`
	// Failed is why there are no numbers.
	Failed string `json:"failed,omitempty"`
	// Outdated says how firn behaved differently when the row ran. It is written by hand, and the next run removes it.
	Outdated string `json:"outdated,omitempty"`
}

// saturatedFrom is the percentage of a core from which it counts as saturated. The kernel's own threads are not in it.
const saturatedFrom = 90

// saturation describes each core that was saturated in the median run of a side. It applies to rows that measure
// ClientBusy, which have a fixed rate: at full speed, a saturated core is the purpose.
func (r Result) saturation() (cores []string) {
	if _, fixedRate := r.Subject(ClientBusy); !fixedRate {
		return nil
	}
	for _, c := range []struct {
		of     func(Metric) (Spread, bool)
		metric Metric
		text   string
	}{
		{r.Subject, Busy, "firn saturated the brokers' core"},
		{r.Base, Busy, "the base saturated the brokers' core"},
		{r.Subject, ClientBusy, "the client's core was saturated with firn"},
		{r.Base, ClientBusy, "the client's core was saturated with the base"},
	} {
		if busy, _ := c.of(c.metric); busy.Median >= saturatedFrom {
			cores = append(cores, c.text)
		}
	}
	return cores
}

// Remarks are what a reader must know to interpret the figures.
func (r Result) Remarks() []string {
	var remarks []string
	if r.Unsteady {
		remarks = append(remarks, "Kafka's warm-up did not converge")
	}
	if r.Outdated != "" {
		remarks = append(remarks, r.Outdated)
	}
	return append(remarks, r.saturation()...)
}

// Machine is where it was measured.
type Machine struct {
	Processor  string `json:"processor"`
	Processors int    `json:"processors"`
	MemoryGB   int    `json:"memoryGB"`
	Kernel     string `json:"kernel"`
	FileSystem string `json:"fileSystem"`
	Go         string `json:"go"`
	Java       string `json:"java"`
	Kafka      string `json:"kafka"`
}

// of returns the machine with the processors and kernels on which the results were measured.
func (m Machine) of(results []Result) Machine {
	var processors, kernels []string
	for _, result := range results {
		processors, kernels = append(processors, result.Processor), append(kernels, result.Kernel)
	}
	m.Processor, m.Kernel = cmp.Or(alternatives(processors), m.Processor), cmp.Or(alternatives(kernels), m.Kernel)
	return m
}

func alternatives(names []string) string {
	slices.Sort(names)
	return strings.Join(slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == "" }), " or ")
}

// File is all results, beside the page that is made of them.
type File struct {
	Machine Machine           `json:"machine"`
	Results map[string]Result `json:"results"`
	// Causes says of rows that fall short why, and what would mend it. It is written by hand.
	Causes map[string]string `json:"causes"`
}

// Load reads a file; one that does not exist has no results.
func Load(name string) (*File, error) {
	file := &File{Results: map[string]Result{}, Causes: map[string]string{}}
	text, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return file, nil
	}
	if err == nil {
		err = json.Unmarshal(text, file)
	}
	return file, err
}

// Save writes the file in place of the one before.
func (f *File) Save(name string) error {
	text, err := json.MarshalIndent(f, "", " ")
	if err != nil {
		return err
	}
	return replace(name, append(text, '\n'))
}

// replace writes a file at once: a run that is interrupted leaves the old one.
func replace(name string, text []byte) error {
	temporary, err := os.CreateTemp(filepath.Dir(name), ".bench-*")
	if err != nil {
		return err
	}
	_, err = temporary.Write(text)
	err = errors.Join(err, temporary.Close(), os.Chmod(temporary.Name(), 0o644))
	if err == nil {
		err = os.Rename(temporary.Name(), name)
	}
	if err != nil {
		return errors.Join(err, os.Remove(temporary.Name()))
	}
	return nil
}

// Spread is the median of some numbers and their range.
type Spread struct{ Median, Low, High float64 }

// SpreadOf is false for no numbers.
func SpreadOf(numbers []float64) (Spread, bool) {
	if len(numbers) == 0 {
		return Spread{}, false
	}
	sorted := slices.Sorted(slices.Values(numbers))
	middle := len(sorted) / 2
	median := sorted[middle]
	if len(sorted)%2 == 0 {
		median = (sorted[middle-1] + sorted[middle]) / 2
	}
	return Spread{Median: median, Low: sorted[0], High: sorted[len(sorted)-1]}, true
}

// of is the numbers of a metric in runs that have it.
func of(metric Metric, runs []Values) []float64 {
	var numbers []float64
	for _, run := range runs {
		if n, ok := run[metric]; ok {
			numbers = append(numbers, n)
		}
	}
	return numbers
}

// Subject is the spread of a metric over all runs of the subject, Base over those of what it is compared with.
func (r Result) Subject(metric Metric) (Spread, bool) {
	var all []float64
	for _, block := range r.Blocks {
		all = append(all, of(metric, block.Subject)...)
	}
	return SpreadOf(all)
}

// Base is the spread of a metric over all runs of what the subject is compared with.
func (r Result) Base(metric Metric) (Spread, bool) {
	var all []float64
	for _, block := range r.Blocks {
		all = append(all, of(metric, block.Base)...)
	}
	return SpreadOf(all)
}

// Ratio is the spread over the blocks of subject ÷ base.
func (r Result) Ratio(metric Metric) (Spread, bool) {
	var ratios []float64
	for _, block := range r.Blocks {
		subject, base := of(metric, block.Subject), of(metric, block.Base)
		if len(subject) == 0 || len(base) == 0 {
			continue
		}
		if below := mean(base); below > 0 {
			ratios = append(ratios, mean(subject)/below)
		}
	}
	return SpreadOf(ratios)
}

func mean(numbers []float64) float64 {
	total := 0.0
	for _, n := range numbers {
		total += n
	}
	return total / float64(len(numbers))
}

// Converged reports whether a JVM is warm after some runs: its JIT compilers are nearly idle, and a rate has stopped
// rising. The runs need not agree with each other, because no warm-up removes the noise of the machine.
func Converged(runs []Values, rate Metric) bool {
	const (
		window       = 4 // runs
		maxGain      = 1.05
		maxCompiling = 3 // percent; a compiler with a backlog gets more, even beside twenty busy threads
	)
	if len(runs) < 2*window {
		return false
	}
	previous, last := runs[len(runs)-2*window:][:window], runs[len(runs)-window:]
	return mean(of(Compiling, last)) <= maxCompiling && mean(of(rate, last)) <= maxGain*mean(of(rate, previous))
}
