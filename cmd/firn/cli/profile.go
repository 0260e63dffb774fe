package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/internal/clientconfig"
)

// profile is the profile that a command uses. Its TLS settings and credentials go only to its own addresses, and to
// those that its brokers advertise. The methods accept a nil profile.
type profile struct {
	name, file string
	written    clientconfig.Written
	command    *cobra.Command
	noted      sync.Map // the notes that were printed
}

// note prints a line on stderr, once.
func (p *profile) note(format string, args ...any) {
	if p == nil {
		return
	}
	line := Printable(fmt.Sprintf(format, args...))
	if _, repeated := p.noted.LoadOrStore(line, true); !repeated {
		fmt.Fprintln(p.command.ErrOrStderr(), "firn:", line)
	}
}

// announce tells the user which cluster the command is about to use, since its command line may not show that.
func (p *profile) announce() {
	if p != nil {
		p.note("using profile %s (%s)", p.name, p.written.Brokers())
	}
}

// excludes reports whether urls differs from the profile's value of a property, and tells the user if so. An empty urls
// stands for the address that the brokers advertise, which belongs to the profile.
func (p *profile) excludes(property, urls string) bool {
	if p == nil || urls == "" {
		return false
	}
	own := p.written[property]
	if _, address, _ := strings.Cut(own, "://"); slices.Contains([]string{own, address}, urls) ||
		strings.TrimSuffix(urls, "/") == strings.TrimSuffix(own, "/") {
		return false
	}
	p.note("the given address is not the %s of profile %s, so it gets none of the profile's TLS settings and credentials",
		property, p.name)
	return true
}

// profileSeeds returns a profile's brokers as HOST:PORT.
func profileSeeds(written clientconfig.Written) (seeds []string, err error) {
	if written.Brokers() == "" {
		return nil, errors.New("bootstrap.servers is missing: a profile needs its brokers, as in -b HOST:PORT")
	}
	for address := range strings.SplitSeq(written.Brokers(), ",") {
		if strings.ContainsAny(address, "@=") { // do not quote what may be a password
			return nil, errors.New("bootstrap.servers takes only HOST:PORT,…")
		}
		seed, err := withPort(address)
		if err != nil {
			return nil, err
		}
		seeds = append(seeds, seed)
	}
	return seeds, nil
}

// chooseProfile returns the profile of --profile, of FIRN_PROFILE or of `firn profile use`. It returns nil if there is
// none, or if a flag or a variable selects another cluster.
func (f *configFlag) chooseProfile(cmd *cobra.Command) (*profile, error) {
	name, byDefault, err := f.profileName(cmd)
	if err != nil || name == "" || name == NoProfile {
		return nil, err
	}
	profiles, _ := ProfilesOf(cmd.Context())
	chosen := &profile{name: name, command: cmd}
	if chosen.written, chosen.file, err = profiles.Read(name); err != nil {
		return nil, err
	}
	own, err := profileSeeds(chosen.written)
	if err != nil {
		return nil, fmt.Errorf("profile %s: %w", name, err)
	}
	switch rival := f.rivalOf(own); {
	case rival == "":
		return chosen, nil
	case f.profileFlag != "" && rival != "-b":
		// Either choice could act on a cluster that the user did not mean.
		return nil, fmt.Errorf("--profile %s conflicts with %s: remove one of them", name, rival)
	case !byDefault || !strings.HasPrefix(rival, "-"):
		chosen.note("not using profile %s or its credentials, because %s takes precedence", name, rival)
	}
	return nil, nil //nolint:nilnil // no profile applies
}

func (f *configFlag) profileName(cmd *cobra.Command) (name string, byDefault bool, err error) {
	profiles, enabled := ProfilesOf(cmd.Context())
	switch {
	case cmd.Flags().Changed("profile") && f.profileFlag == "": // probably an unset shell variable
		return "", false, fmt.Errorf("--profile is empty: give a name, or %s", NoProfile)
	case f.profileFlag != "" || !enabled:
		return f.profileFlag, false, nil
	case os.Getenv("FIRN_PROFILE") != "":
		return os.Getenv("FIRN_PROFILE"), false, nil
	case f.brokers == nil: // a command about one node means this machine's
		return "", false, nil
	}
	name, err = profiles.Current()
	return name, true, err
}

// rivalOf returns the flag or variable that names other client properties, or a broker that is not among own.
func (f *configFlag) rivalOf(own []string) string {
	switch {
	case f.file != "":
		return "--" + configFlagName
	case os.Getenv("FIRN_COMMAND_CONFIG") != "":
		return "FIRN_COMMAND_CONFIG"
	}
	var flag string
	if f.brokers != nil {
		flag = strings.Join(f.brokers.Addresses, ",")
	}
	variables, _ := clientconfig.ReadWritten("", os.Environ()) // only reading a file can fail
	for _, source := range [][2]string{
		{"-b", flag}, {"FIRN_CLIENT_BOOTSTRAP_SERVERS", variables.Brokers()},
		{"FIRN_BROKERS", os.Getenv("FIRN_BROKERS")}, {"KAFKA_BROKERS", os.Getenv("KAFKA_BROKERS")},
	} {
		if source[1] == "" {
			continue
		}
		for address := range strings.SplitSeq(source[1], ",") {
			if seed, _ := withPort(strings.TrimSpace(address)); !slices.Contains(own, seed) {
				return source[0]
			}
		}
		break
	}
	return ""
}

// httpConfig returns the client properties for the HTTP listener at a configured address, or at the discovered one if
// address is empty.
func (f *configFlag) httpConfig(cfg *clientconfig.Config, address string) *clientconfig.Config {
	if f.active().excludes("http.url", address) {
		return &clientconfig.Config{HTTP: cfg.HTTP}
	}
	f.active().announce()
	return cfg
}

// registryProperties removes the profile's credentials from properties if the registry at flagURL, or in the
// environment, is not the profile's. Those of the environment remain.
func (f *configFlag) registryProperties(properties clientconfig.Registry, flagURL string,
) (clientconfig.Registry, error) {
	if !f.active().excludes("schema.registry.url", cmp.Or(flagURL, properties.URL)) {
		f.active().announce()
		return properties, nil
	}
	variables := slices.DeleteFunc(os.Environ(), func(variable string) bool {
		return !strings.HasPrefix(variable, "FIRN_CLIENT_SCHEMA_") && !strings.HasPrefix(variable, "FIRN_CLIENT_BASIC_") &&
			!strings.HasPrefix(variable, "FIRN_CLIENT_BEARER_")
	})
	cfg, err := clientconfig.Load("", variables)
	if err != nil {
		return clientconfig.Registry{}, err
	}
	return cfg.Registry()
}

// CompleteProfiles is a shell completion function for the names of profiles.
func CompleteProfiles(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
	profiles, _ := ProfilesOf(cmd.Context())
	names, _ := profiles.Names() // the shell cannot show an error
	return names, cobra.ShellCompDirectiveNoFileComp
}
