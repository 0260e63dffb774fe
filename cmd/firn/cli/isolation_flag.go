package cli

import (
	"fmt"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"
)

// IsolationFlag is --isolation. It takes the values of Kafka's isolation.level.
type IsolationFlag string

// The isolation levels.
const (
	readUncommitted IsolationFlag = "read_uncommitted"
	ReadCommitted   IsolationFlag = "read_committed"
)

// AddFlag adds --isolation, read_uncommitted by default.
func (i *IsolationFlag) AddFlag(flags *pflag.FlagSet) {
	*i = readUncommitted
	flags.Var(i, "isolation",
		"isolation level: read_uncommitted, or read_committed to skip records of aborted and open transactions")
}

// Level returns the flag's value as a kgo.IsolationLevel.
func (i *IsolationFlag) Level() kgo.IsolationLevel {
	if *i == ReadCommitted {
		return kgo.ReadCommitted()
	}
	return kgo.ReadUncommitted()
}

// Set implements pflag.Value.
func (i *IsolationFlag) Set(text string) error {
	switch isolation := IsolationFlag(text); isolation {
	case readUncommitted, ReadCommitted:
		*i = isolation
		return nil
	}
	return fmt.Errorf("unknown isolation %q: use %s or %s", text, ReadCommitted, readUncommitted)
}

// String implements pflag.Value.
func (i *IsolationFlag) String() string { return string(*i) }

// Type implements pflag.Value.
func (i *IsolationFlag) Type() string { return "level" }
