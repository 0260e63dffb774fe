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
	ReadUncommitted IsolationFlag = "read_uncommitted"
	ReadCommitted   IsolationFlag = "read_committed"
)

// AddFlag adds --isolation, read_committed by default.
func (i *IsolationFlag) AddFlag(flags *pflag.FlagSet) {
	*i = ReadCommitted
	flags.Var(i, "isolation",
		"isolation level: read_committed, or read_uncommitted to include records of aborted and open transactions")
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
	case ReadUncommitted, ReadCommitted:
		*i = isolation
		return nil
	}
	return fmt.Errorf("unknown isolation %q: use %s or %s", text, ReadCommitted, ReadUncommitted)
}

// String implements pflag.Value.
func (i *IsolationFlag) String() string { return string(*i) }

// Type implements pflag.Value.
func (i *IsolationFlag) Type() string { return "level" }
