package replay

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// rateFlag is the value of --rate, in records or bytes per second. Zero means no limit.
type rateFlag struct {
	perSecond int64
	inBytes   bool
}

// Set implements pflag.Value.
func (r *rateFlag) Set(text string) error {
	var size cli.BytesFlag
	amount := strings.TrimSuffix(text, "/s")
	_, notNumber := strconv.ParseInt(amount, 10, 64)
	r.inBytes = strings.HasSuffix(strings.ToLower(amount), "b") // require the B, because 5k could mean records or bytes
	if size.Set(amount) != nil || notNumber != nil && !r.inBytes {
		return fmt.Errorf("%q is not a rate: use records a second, such as 500, or bytes, such as 10MB/s", text)
	}
	r.perSecond = int64(size)
	return nil
}

// String implements pflag.Value.
func (r *rateFlag) String() string { return cli.Decimal(r.perSecond) }

// Type implements pflag.Value.
func (*rateFlag) Type() string { return "rate" }

// speedFlag is the value of --speed: the event time that passes in each unit of real time. Zero means no limit.
type speedFlag float64

// Set implements pflag.Value.
func (s *speedFlag) Set(text string) error {
	factor, err := strconv.ParseFloat(strings.TrimSuffix(strings.ToLower(text), "x"), 64)
	if err != nil || !(factor > 0) || math.IsInf(factor, 0) {
		return fmt.Errorf("%q is not a speed: use a factor above 0, such as 10x or 0.5x", text)
	}
	*s = speedFlag(factor)
	return nil
}

// String implements pflag.Value.
func (s *speedFlag) String() string { return strconv.FormatFloat(float64(*s), 'f', -1, 64) }

// Type implements pflag.Value.
func (*speedFlag) Type() string { return "factor" }
