package profile

import (
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// Command is `firn profile`.
func Command() *cobra.Command {
	return cli.CommandGroup(&cobra.Command{
		Use:   "profile",
		Short: "Save the brokers, TLS settings and credentials of clusters under names",
		Long: "A profile holds the client properties of one cluster. Commands use the profile of --profile, or else\n" +
			"of FIRN_PROFILE, or else of `firn profile use`, and name it on stderr. The name none selects no profile.\n\n" +
			"Flags and the environment take precedence. A profile's credentials are never sent to an address that\n" +
			"they name, unless the profile has that address too.\n\n" +
			"Each profile is a file NAME.properties that only its owner may access. The files are in\n" +
			"FIRN_PROFILE_DIR, by default ~/.config/firn/profiles on Linux.",
	}, createCommand(), alterCommand(), listCommand(), describeCommand(), useCommand(), deleteCommand())
}

// change is the result of the commands that change a profile or the selection.
type change struct {
	Profile string `json:"profile"`

	text string
}

func (c *change) WriteText(w io.Writer) error {
	_, err := fmt.Fprintln(w, c.text)
	return err
}

func profilesOf(cmd *cobra.Command) cli.Profiles {
	profiles, _ := cli.ProfilesOf(cmd.Context())
	return profiles
}

// ofOne returns a command that takes the name of an existing profile.
func ofOne(verb, short string) *cobra.Command {
	return &cobra.Command{
		Use: verb + " NAME", Short: short, Args: cli.Takes(cobra.ExactArgs(1)), ValidArgsFunction: cli.CompleteProfiles,
	}
}

func useCommand() *cobra.Command {
	cmd := ofOne("use", "Choose the profile that commands use by default, or none")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*change, error) {
		profiles, name := profilesOf(cmd), args[0]
		done := &change{Profile: name, text: "Commands now use no profile by default."}
		if name != cli.NoProfile {
			written, _, err := profiles.Read(name)
			if err != nil {
				return nil, cli.UsageError(cmd, err)
			}
			done.text = fmt.Sprintf("Commands now use profile %s (%s) by default.", name, written.Brokers())
		}
		if err := profiles.SetCurrent(name); err != nil {
			return nil, fmt.Errorf("store the current profile: %w", err)
		}
		if other := os.Getenv("FIRN_PROFILE"); other != "" && other != name {
			fmt.Fprintf(cmd.ErrOrStderr(), "firn: warning: FIRN_PROFILE=%s takes precedence in this shell\n",
				cli.Printable(other))
		}
		return done, nil
	})
}

func deleteCommand() *cobra.Command {
	return cli.PrintResult(ofOne("delete", "Delete a profile"), func(cmd *cobra.Command, args []string) (*change, error) {
		profiles, name := profilesOf(cmd), args[0]
		file, err := profiles.Find(name)
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		done := &change{Profile: name, text: "Deleted profile " + name + "."}
		current, err := profiles.Current()
		if err == nil && current == name {
			done.text += " Commands now use no profile by default."
			err = profiles.SetCurrent(cli.NoProfile)
		}
		if err == nil {
			err = os.Remove(file)
		}
		if err != nil {
			return nil, fmt.Errorf("delete profile %s: %w", name, err)
		}
		return done, nil
	})
}
