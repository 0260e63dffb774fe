package main

import (
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func TestUnitsOfSettingsWorkInEveryFlag(t *testing.T) {
	examples := map[string]map[string]string{
		"duration": {"1d": "24h0m0s", "2 minutes": "2m0s", "0": "0s", "1.5us": "1.5µs", "-1s": "-1s"},
		"bytes":    {"1.5GiB": "1610612736", "16k": "16384"},
	}
	checked := map[string]bool{}
	leaves(rootCommand(), func(cmd *cobra.Command) {
		cmd.InheritedFlags() // merges those of the commands above into cmd.Flags()
		cmd.Flags().VisitAll(func(flag *pflag.Flag) {
			for text, want := range examples[flag.Value.Type()] {
				checked[flag.Value.Type()] = true
				if err := flag.Value.Set(text); err != nil || flag.Value.String() != want {
					t.Errorf("%s --%s %q is %s (%v), want %s", cmd.CommandPath(), flag.Name, text, flag.Value, err, want)
				}
			}
		})
	})
	if len(checked) != len(examples) {
		t.Errorf("found only flags of the types %v", checked)
	}
}
