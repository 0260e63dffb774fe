package cli

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// BytesFlag is a flag value for a size in bytes, such as 1000, 64k or 1MiB. All units are powers of 1024, matching
// human.Bytes.
type BytesFlag int64

// Set implements pflag.Value.
func (b *BytesFlag) Set(text string) error {
	digits := strings.TrimRight(text, "kKmMgGiIbB ")
	unit := strings.ToLower(strings.TrimSpace(text[len(digits):]))
	shifts := map[string]int{"": 0, "b": 0, "k": 10, "kb": 10, "kib": 10, "m": 20, "mb": 20, "mib": 20,
		"g": 30, "gb": 30, "gib": 30}
	shift, known := shifts[unit]
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || !known || n < 0 || n > math.MaxInt64>>shift {
		return fmt.Errorf("%q is not a number of bytes: try 16384, 16k or 1MiB", text)
	}
	*b = BytesFlag(n << shift)
	return nil
}

// String implements pflag.Value.
func (b *BytesFlag) String() string { return strconv.FormatInt(int64(*b), 10) }

// Type implements pflag.Value.
func (b *BytesFlag) Type() string { return "bytes" }
