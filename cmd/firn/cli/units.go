package cli

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/firnlog/firn/internal/human"
)

// UnitsHelp is the help text about the units of settings.
const UnitsHelp = "Times take the units ms, s, m (minutes), h, d, w and y (with leap days), as in 7y or 1h30m. " +
	"Sizes take\nKiB, MiB, GiB and TiB; KB, MB, GB and TB mean the same."

// AcceptUnits makes the duration flags of cmd and its subcommands accept the same units as settings, such as 7d.
func AcceptUnits(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		if flag.Value.Type() != "duration" {
			return
		}
		flag.Value = durationFlag{flag.Value}
		if flag.DefValue == "0s" {
			flag.DefValue = "0" // pflag omits a default of 0s from the help only for its own type
		}
	})
	for _, child := range cmd.Commands() {
		AcceptUnits(child)
	}
}

// durationFlag wraps pflag's duration value, whose largest unit is the hour.
type durationFlag struct{ pflag.Value }

// Set implements pflag.Value.
func (d durationFlag) Set(text string) error {
	duration, err := human.ParseDuration(text)
	if err != nil {
		return err
	}
	return d.Value.Set(duration.String())
}
