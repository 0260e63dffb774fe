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

	"github.com/firnlog/firn/internal/security/clientconfig"
)

// profile is the profile that a command uses. Its TLS settings and credentials go only to its own addresses, and to
// those that its brokers advertise. The methods accept a nil profile.
type profile struct {
	name, file string
	written    clientconfig.Written
	command    *cobra.Command
	replacedBy string   // the flag or variable whose file replaces all but the profile's addresses, if any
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
	switch {
	case p == nil:
	case p.replacedBy != "":
		p.note("using only the addresses of profile %s (%s), because %s takes precedence", p.name, p.written.Brokers(),
			p.replacedBy)
	default:
		p.note("using profile %s (%s)", p.name, p.written.Brokers())
	}
}

// yield tells the user that a flag or variable selects another cluster.
func (p *profile) yield(rival string) {
	p.note("not using profile %s or its credentials, because %s takes precedence", p.name, rival)
}

// has reports whether urls is the profile's value of a property. An empty urls stands for the address that the brokers
// advertise, which belongs to the profile. scheme is the one that the command uses for an address without one.
func (p *profile) has(property, urls, scheme string) bool {
	complete := func(url string) string {
		if !strings.Contains(url, "://") {
			url = scheme + "://" + url
		}
		return strings.TrimSuffix(url, "/")
	}
	return urls == "" || complete(urls) == complete(p.written[property])
}

// excludes reports whether the command's properties are the profile's and must not go to urls. It tells the user if so,
// and also if urls belongs to the profile.
func (p *profile) excludes(property, urls, scheme string) bool {
	switch {
	case p == nil:
	case p.has(property, urls, scheme):
		p.announce()
	case p.replacedBy == "":
		p.note("the given address is not the %s of profile %s, so it gets none of the profile's TLS settings and "+
			"credentials", property, p.name)
		return true
	}
	return false
}

// environ returns the variables that apply to the profile. If they name another OAuth issuer, it adds empty ones that
// remove the profile's secrets.
func (p *profile) environ() []string {
	const property = "sasl.oauthbearer.token.endpoint.url"
	variables, _ := clientconfig.ReadWritten("", os.Environ()) // only reading a file can fail
	if issuer := variables[property]; p == nil || p.written[property] == "" || strings.HasPrefix(issuer, "file:") ||
		p.has(property, issuer, "https") || !p.excludes(property, issuer, "https") {
		return os.Environ()
	}
	return append([]string{
		"FIRN_CLIENT_SASL_OAUTHBEARER_CLIENT_SECRET=", "FIRN_CLIENT_SASL_OAUTHBEARER_ASSERTION_FILE=",
		"FIRN_CLIENT_SASL_JAAS_CONFIG=",
	}, os.Environ()...)
}

// complete adds the profile's addresses to properties that lack them, so that a command never falls back to this
// machine. It returns nil if a file that replaces the profile names brokers itself.
func (p *profile) complete(cfg *clientconfig.Config) *profile {
	switch {
	case p == nil:
		return nil
	case p.replacedBy != "" && cfg.Brokers != "":
		p.yield(p.replacedBy)
		return nil
	case p.replacedBy != "":
		cfg.HTTP = cmp.Or(cfg.HTTP, p.written["http.url"])
	}
	cfg.Brokers = cmp.Or(brokersWithoutFlag(cfg), p.written.Brokers())
	return p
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
// none, or if a flag or a variable names other brokers.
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
	if rival := f.rivalOf(own); rival != "" {
		if !byDefault || rival != "-b" {
			chosen.yield(rival)
		}
		return nil, nil //nolint:nilnil // no profile applies
	}
	for _, flag := range []string{"brokers", configFlagName, "registry"} {
		// It is probably an unset shell variable that was meant to select another cluster.
		if given := cmd.Flag(flag); given != nil && given.Changed && strings.Trim(given.Value.String(), "[]") == "" {
			return nil, fmt.Errorf("--%s is empty: give a value, or omit it to use profile %s", flag, name)
		}
	}
	if f.file != "" {
		chosen.replacedBy = "--" + configFlagName
	} else if os.Getenv("FIRN_COMMAND_CONFIG") != "" {
		chosen.replacedBy = "FIRN_COMMAND_CONFIG"
	}
	return chosen, nil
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

// rivalOf returns the flag or variable that names a broker that is not among own, or "".
func (f *configFlag) rivalOf(own []string) string {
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
	scheme := "http"
	if cfg.TLS != nil {
		scheme = "https"
	}
	if !f.active().excludes("http.url", address, scheme) {
		return cfg
	}
	// The variables may be incomplete without the profile, such as only its password.
	if variables, err := clientconfig.Load("", os.Environ()); err == nil {
		return variables
	}
	return &clientconfig.Config{HTTP: cfg.HTTP}
}

// registryProperties removes the profile's credentials from properties if the registry at flagURL, or in the
// environment, is not the profile's. Those of the environment remain.
func (f *configFlag) registryProperties(properties clientconfig.Registry, flagURL string,
) (clientconfig.Registry, error) {
	if !f.active().excludes("schema.registry.url", cmp.Or(flagURL, properties.URL), "http") {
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
