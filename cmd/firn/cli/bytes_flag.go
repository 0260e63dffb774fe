package cli

import (
	"fmt"
	"strconv"

	"github.com/firnlog/firn/internal/human"
)

// BytesFlag is a flag value for a size in bytes, such as 1000, 64k or 1MiB. All units are powers of 1024, matching
// human.Bytes.
type BytesFlag int64

// Set implements pflag.Value.
func (b *BytesFlag) Set(text string) error {
	n, err := human.ParseBytes(text)
	if err != nil {
		return fmt.Errorf("%q is not a number of bytes: %w", text, err)
	}
	*b = BytesFlag(n)
	return nil
}

// String implements pflag.Value.
func (b *BytesFlag) String() string { return strconv.FormatInt(int64(*b), 10) }

// Type implements pflag.Value.
func (b *BytesFlag) Type() string { return "bytes" }
