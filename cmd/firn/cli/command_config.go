package cli

import (
	"cmp"
	"fmt"
	"os"
	"sync"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/internal/security/clientconfig"
)

const configFlagName = "command-config"

// configFlag is --command-config and --profile: Kafka's client properties. A nil *configFlag has no properties.
type configFlag struct {
	file, profileFlag string
	// Loads the properties only once: the file may be a pipe, and all clients should share one login token.
	once func() (*clientconfig.Config, error)

	brokers *BrokerFlag // the command's -b flag, if any
	profile *profile    // the profile in use, if any; set by once
}

// addConfigFlag adds --command-config and --profile to a command, or returns the existing flag.
func addConfigFlag(cmd *cobra.Command) *configFlag {
	if there := cmd.Flags().Lookup(configFlagName); there != nil {
		if flag, ok := there.Value.(*configFlag); ok {
			return flag
		}
	}
	flag := &configFlag{}
	flag.once = sync.OnceValues(func() (*clientconfig.Config, error) {
		file := cmp.Or(flag.file, os.Getenv("FIRN_COMMAND_CONFIG"))
		chosen, err := flag.chooseProfile(cmd)
		if err != nil {
			return nil, UsageError(cmd, err)
		} else if chosen != nil {
			file = cmp.Or(file, chosen.file)
		}
		cfg, err := clientconfig.Load(file, chosen.environ())
		if err != nil {
			return nil, UsageError(cmd, fmt.Errorf("client properties of %s: %w", cmp.Or(file, "the environment"), err))
		}
		flag.profile = chosen.complete(cfg)
		for _, warning := range cfg.Warnings {
			fmt.Fprintln(cmd.ErrOrStderr(), "firn: warning:", warning)
		}
		return cfg, nil
	})
	cmd.Flags().Var(flag, configFlagName,
		"`FILE` with Kafka client properties for TLS and authentication (default $FIRN_COMMAND_CONFIG)")
	cmd.Flags().StringVar(&flag.profileFlag, "profile", "",
		"`NAME` of the profile to connect with, or none (default $FIRN_PROFILE, or the current profile)")
	_ = cmd.RegisterFlagCompletionFunc("profile", CompleteProfiles) // fails only for an unknown flag
	return flag
}

// active returns the profile in use, or nil. Call it after load.
func (f *configFlag) active() *profile {
	if f == nil {
		return nil
	}
	return f.profile
}

func (f *configFlag) load() (*clientconfig.Config, error) {
	if f == nil {
		return &clientconfig.Config{}, nil
	}
	return f.once()
}

// Set implements pflag.Value.
func (f *configFlag) Set(file string) error {
	f.file = file
	return nil
}

// String implements pflag.Value.
func (f *configFlag) String() string { return f.file }

// Type implements pflag.Value.
func (f *configFlag) Type() string { return "string" }
