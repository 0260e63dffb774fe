package profile

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/security/clientconfig"
)

// profileList is the result of `profile list`, sorted by name.
type profileList struct {
	Profiles []listedProfile `json:"profiles"`
}

type listedProfile struct {
	Profile  string `json:"profile"`
	Current  bool   `json:"current"` // chosen with `firn profile use`
	Brokers  string `json:"brokers"`
	Protocol string `json:"protocol"`
	Error    string `json:"error,omitempty"`
}

func listCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List profiles", Args: cli.Takes(cobra.NoArgs)}
	return cli.PrintResult(cmd, func(cmd *cobra.Command, _ []string) (*profileList, error) {
		profiles := profilesOf(cmd)
		names, err := profiles.Names()
		if err != nil {
			return nil, err
		}
		current, err := profiles.Current()
		if err != nil {
			return nil, err
		}
		list := &profileList{Profiles: []listedProfile{}}
		var failed []error
		for _, name := range names {
			listed := listedProfile{Profile: name, Current: name == current}
			if written, _, err := profiles.Read(name); err != nil {
				listed.Error, failed = err.Error(), append(failed, err)
			} else {
				shown := withoutSecrets(written)
				listed.Brokers, listed.Protocol = shown["bootstrap.servers"], cmp.Or(shown["security.protocol"], "PLAINTEXT")
			}
			list.Profiles = append(list.Profiles, listed)
		}
		return list, cli.Failures("profile", len(names), failed)
	})
}

func (l *profileList) WriteText(w io.Writer) error {
	var rows [][]string
	for _, p := range l.Profiles {
		current := "no"
		if p.Current {
			current = "yes"
		}
		rows = append(rows, []string{p.Profile, current, cli.OrDash(p.Protocol), cli.OrDash(p.Brokers)})
	}
	return cli.Table(w, []string{"PROFILE", "CURRENT", "PROTOCOL", "BROKERS"}, rows)
}

// description is the result of `profile describe`.
type description struct {
	Profile    string            `json:"profile"`
	File       string            `json:"file"`
	Properties map[string]string `json:"properties"`
}

func describeCommand() *cobra.Command {
	cmd := ofOne("describe", "Show a profile's file and properties, without its secrets")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*description, error) {
		written, file, err := profilesOf(cmd).Read(args[0])
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		return &description{Profile: args[0], File: file, Properties: withoutSecrets(written)}, nil
	})
}

func (d *description) WriteText(w io.Writer) error {
	fmt.Fprintf(w, "Profile %s is in %s.\n\n", d.Profile, d.File)
	var rows [][]string
	for _, key := range cli.SortedKeys(d.Properties) {
		rows = append(rows, []string{key, d.Properties[key]})
	}
	return cli.Table(w, []string{"PROPERTY", "VALUE"}, rows)
}

// withoutSecrets hides all values but those that are known to be harmless, so that a misspelled sasl.password is hidden
// too. It omits lines that are no client properties, such as a password on a line of its own.
func withoutSecrets(written clientconfig.Written) map[string]string {
	harmless := regexp.MustCompile(
		`\.(servers|url|protocol|mechanism|username|id|location|file|type|algorithm|scope|source|class|providers)$`)
	shown := map[string]string{}
	for key, value := range written {
		if !isProperty(key) {
			continue
		}
		if !harmless.MatchString(key) || strings.ContainsAny(value, "@?#=") { // a URL may contain credentials
			value = "[hidden]"
		}
		shown[key] = value
	}
	return shown
}
