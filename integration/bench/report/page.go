package report

import (
	"fmt"
	"math"
	"strings"
)

type page struct{ text strings.Builder }

func (p *page) line(format string, args ...any) {
	if len(args) > 0 {
		format = fmt.Sprintf(format, args...)
	}
	p.text.WriteString(format)
	p.text.WriteByte('\n')
}

func (p *page) machine(m Machine) {
	p.line("")
	if m.Processor == "" {
		p.line("Nothing has been measured yet.")
		return
	}
	p.line("| | |\n|---|---|")
	p.line("| Machine | %s, %d cores, %d GB of memory, Linux %s, %s |", m.Processor, m.Processors, m.MemoryGB,
		m.Kernel, m.FileSystem)
	p.line("| Versions of the latest run | Apache Kafka %s on Java %s; firn at each row's commit, %s |",
		m.Kafka, m.Java, m.Go)
}

// number has three digits.
func number(n float64) string {
	switch abs := math.Abs(n); {
	case abs >= 100:
		return fmt.Sprintf("%.0f", n)
	case abs >= 10:
		return strings.TrimSuffix(fmt.Sprintf("%.1f", n), ".0")
	case abs >= 1 || abs == 0:
		return trim(fmt.Sprintf("%.2f", n))
	}
	return trim(fmt.Sprintf("%.3f", n))
}

// trim takes zeros off behind a decimal point.
func trim(text string) string {
	return strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
}
