package cli

import (
	"fmt"
	"math/big"
	"regexp"
	"strings"
)

// UnitsHelp is the help text about the units that SettingValue accepts.
const UnitsHelp = "Times take the units ms, s, m (minutes), h, d, w and y (with leap days), as in 7y or 1h30m. " +
	"Sizes take\nKiB, MiB, GiB and TiB; KB, MB, GB and TB mean the same."

// SettingValue converts a time or size with a unit to the number that brokers expect. The setting's name decides which
// units apply, and an unknown unit is an error. Values without a unit, and those of other kinds of settings, are
// returned unchanged for the broker to validate.
func SettingValue(name, value string) (string, error) {
	if !regexp.MustCompile(`^\d.*[A-Za-z]`).MatchString(value) {
		return value, nil
	}
	const day = 24 * 3_600_000
	switch {
	case strings.HasSuffix(name, ".ms"):
		// Units are case-sensitive: 6M may mean months, and reading it as minutes would empty a topic.
		if ms, ok := sumOfUnits(value, map[string]int64{
			"ms": 1, "s": 1000, "m": 60_000, "min": 60_000, "h": 3_600_000, "d": day, "w": 7 * day,
		}); ok {
			return ms, nil
		}
		return "", fmt.Errorf("%s=%s is not a valid time: use milliseconds, or ms, s, m (minutes), h, d, w or y, as in 30d",
			name, value)
	case strings.Contains(name, ".bytes"), strings.HasSuffix(name, ".buffer.size"),
		strings.HasSuffix(name, ".throttled.rate"):
		units := map[string]int64{"b": 1}
		for i, prefix := range []string{"k", "m", "g", "t"} {
			for _, suffix := range []string{"", "b", "i", "ib"} {
				units[prefix+suffix] = 1 << (10 * (i + 1))
			}
		}
		if bytes, ok := sumOfUnits(strings.ToLower(value), units); ok {
			return bytes, nil
		}
		return "", fmt.Errorf("%s=%s is not a valid size: use bytes, or KiB, MiB, GiB or TiB, as in 256MiB", name, value)
	}
	return value, nil
}

// sumOfUnits converts text such as 1h30m or 1.5d to a decimal integer, rounding up. units maps each unit to its
// multiplier. It returns false if text is invalid or the result overflows an int64.
func sumOfUnits(text string, units map[string]int64) (string, bool) {
	term, sum := regexp.MustCompile(`^(\d+(?:\.\d+)?) ?([A-Za-z]+)`), new(big.Rat)
	for text != "" {
		parts := term.FindStringSubmatch(text)
		if parts == nil {
			return "", false
		}
		count, ok := new(big.Rat).SetString(parts[1])
		if !ok {
			return "", false
		}
		unit := units[parts[2]]
		if parts[2] == "y" { // include as many leap days as that many calendar years can have
			count.SetInt(roundUp(count.Mul(count, big.NewRat(4*365+1, 4))))
			unit = units["d"]
		}
		if unit == 0 {
			return "", false
		}
		sum.Add(sum, count.Mul(count, big.NewRat(unit, 1)))
		text = text[len(parts[0]):]
	}
	whole := roundUp(sum)
	return whole.String(), whole.IsInt64()
}

func roundUp(number *big.Rat) *big.Int {
	whole := new(big.Int).Quo(number.Num(), number.Denom())
	if !number.IsInt() {
		whole.Add(whole, big.NewInt(1))
	}
	return whole
}
