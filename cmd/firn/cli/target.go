package cli

import (
	"fmt"
	"os"
	"sync"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/internal/security/clientconfig"
)

// TargetFlags configure the target cluster of a command that copies records. A separate target cluster never receives
// the source cluster's credentials.
type TargetFlags struct {
	cmd                  *cobra.Command
	addresses            []string
	configFile, registry string
}

// AddTargetFlags adds --to-brokers, --to-command-config and --to-registry.
func AddTargetFlags(cmd *cobra.Command) *TargetFlags {
	f := &TargetFlags{cmd: cmd}
	cmd.Flags().StringSliceVar(&f.addresses, "to-brokers", nil,
		"bootstrap brokers of the target cluster as HOST:PORT,… (default the source cluster)")
	cmd.Flags().StringVar(&f.configFile, "to-command-config", "",
		"to-brokers: `FILE` with Kafka client properties for the target cluster (default none)")
	cmd.Flags().StringVar(&f.registry, "to-registry", "",
		"`URL` of the target's schema registry (default: its client property schema.registry.url, or its own)")
	return f
}

// Named reports whether --to-brokers or --to-registry is set.
func (f *TargetFlags) Named() bool { return len(f.addresses) > 0 || f.registry != "" }

// Resolve returns the target's brokers and registry, which default to those of the source.
func (f *TargetFlags) Resolve(source *RegistryFlag) (*BrokerFlag, *RegistryFlag, error) {
	for _, name := range []string{"to-brokers", "to-command-config"} {
		if f.cmd.Flags().Changed(name) && len(f.addresses) == 0 {
			return nil, nil, fmt.Errorf("--%s requires the target's address: use --to-brokers HOST:PORT", name)
		}
	}
	if !f.Named() {
		return source.brokers, source, nil
	}
	other := &BrokerFlag{command: f.cmd, Addresses: f.addresses, UnreachableTimeout: unreachableTimeout}
	if f.configFile != "" {
		other.config = &configFlag{once: sync.OnceValues(func() (*clientconfig.Config, error) {
			return clientconfig.LoadFile(f.configFile, os.Environ())
		})}
		if _, err := other.config.load(); err != nil {
			return nil, nil, fmt.Errorf("--to-command-config: %w", err)
		}
	}
	registry := &RegistryFlag{URL: f.registry, brokers: other}
	if len(f.addresses) == 0 {
		return source.brokers, registry, nil
	}
	return other, registry, nil
}
