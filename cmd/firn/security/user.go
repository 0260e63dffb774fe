package security

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/security/access"
)

// UserCommand is `firn user`.
//
// It adds, lists and deletes SCRAM users, in a running cluster or in a node's data directory before its first start. It
// never takes a password as an argument, and never stores one.
func UserCommand() *cobra.Command {
	return cli.CommandGroup(&cobra.Command{Use: "user", Short: "Manage SCRAM users"},
		addUserCommand(), listUsersCommand(), deleteUserCommand())
}

// users is the result of a `firn user` command: the credentials that it listed, set or deleted.
type users struct {
	Users []credential `json:"users"`
}

// credential is the non-secret part of a SCRAM credential.
type credential struct {
	User       string `json:"user"`
	Mechanism  string `json:"mechanism"`
	Iterations int32  `json:"iterations"`
}

func shownUser(credentials []access.Credential) *users {
	u := &users{Users: []credential{}}
	for _, c := range credentials {
		u.Users = append(u.Users, credential{User: c.User, Mechanism: c.Mechanism.String(), Iterations: c.Iterations})
	}
	slices.SortFunc(u.Users, func(a, b credential) int {
		return slices.Compare([]string{a.User, a.Mechanism}, []string{b.User, b.Mechanism})
	})
	return u
}

func (u *users) WriteText(w io.Writer) error {
	var rows [][]string
	for _, c := range u.Users {
		rows = append(rows, []string{c.User, c.Mechanism, strconv.Itoa(int(c.Iterations))})
	}
	return cli.Table(w, []string{"USER", "MECHANISM", "ITERATIONS"}, rows)
}

// addMechanismFlag adds --mechanism, and returns a function that parses it.
func addMechanismFlag(cmd *cobra.Command) func() ([]access.Mechanism, error) {
	name := cmd.Flags().String("mechanism", "", "SCRAM-SHA-256 or SCRAM-SHA-512 (default both)")
	cli.CompleteFlag(cmd, "mechanism", access.ScramSHA256.String(), access.ScramSHA512.String())
	return func() ([]access.Mechanism, error) {
		named := slices.DeleteFunc([]access.Mechanism{access.ScramSHA256, access.ScramSHA512},
			func(m access.Mechanism) bool { return *name != "" && !strings.EqualFold(*name, m.String()) })
		if len(named) == 0 {
			return nil, cli.UsageError(cmd,
				fmt.Errorf("unknown --mechanism %q: use SCRAM-SHA-256 or SCRAM-SHA-512", *name))
		}
		return named, nil
	}
}

func addUserCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add NAME",
		Short: "Add a user, or change a user's password",
		Long: "Add a user, or change a user's password. The password is read from a prompt, standard input or\n" +
			"--password-file. It is never an argument, which other users of the machine could see.",
		Example: "  firn user add admin --data-dir /var/lib/firn     # before the first start\n" +
			"  firn user add alice --password-file alice.txt --command-config admin.properties",
		Args: cli.Takes(cobra.ExactArgs(1)),
	}
	file := cmd.Flags().String("password-file", "-", "`FILE` with the password; - is standard input")
	iterations := cmd.Flags().Int32("iterations", access.MinIterations, "SCRAM iteration count")
	readMechanisms, open := addMechanismFlag(cmd), addRegistryFlags(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*users, error) {
		mechanisms, err := readMechanisms()
		switch mistake := access.CheckUserName(args[0]); {
		case err != nil:
			return nil, err
		case mistake != nil:
			return nil, cli.UsageError(cmd, mistake)
		case *iterations < access.MinIterations || *iterations > access.MaxIterations:
			return nil, cli.UsageError(cmd,
				fmt.Errorf("--iterations must be between %d and %d", access.MinIterations, access.MaxIterations))
		}
		password, err := cli.ReadPassword(cmd, *file)
		if err != nil {
			return nil, err
		}
		registry, err := open()
		if err != nil {
			return nil, err
		}
		defer registry.Close()
		var wanted []access.Credential
		for _, mechanism := range mechanisms {
			wanted = append(wanted, access.Credential{User: args[0], Mechanism: mechanism, Iterations: *iterations})
		}
		return each(registry, wanted, func(c access.Credential) error { return registry.set(c, password) })
	})
}

func listUsersCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List users and their mechanisms", Args: cli.Takes(cobra.NoArgs),
	}
	open := addRegistryFlags(cmd)
	return cli.PrintResult(cmd, func(*cobra.Command, []string) (*users, error) {
		registry, err := open()
		if err != nil {
			return nil, err
		}
		defer registry.Close()
		all, err := registry.list()
		if err != nil {
			return nil, fmt.Errorf("list users: %w", err)
		}
		return shownUser(all), nil
	})
}

func deleteUserCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete NAME…",
		Short: "Delete users",
		Long: "Delete users. Their ACLs and quotas remain: remove them with `firn acl remove` and\n" +
			"`firn quota delete`.",
		Args: cli.Takes(cobra.MinimumNArgs(1)),
	}
	readMechanisms, open := addMechanismFlag(cmd), addRegistryFlags(cmd)
	return cli.PrintResult(cmd, func(_ *cobra.Command, names []string) (*users, error) {
		mechanisms, err := readMechanisms()
		if err != nil {
			return nil, err
		}
		registry, err := open()
		if err != nil {
			return nil, err
		}
		defer registry.Close()
		named, err := registry.list()
		if err != nil {
			return nil, fmt.Errorf("list users: %w", err)
		}
		named = slices.DeleteFunc(named, func(c access.Credential) bool {
			return !slices.Contains(names, c.User) || !slices.Contains(mechanisms, c.Mechanism)
		})
		for _, name := range names {
			if !slices.ContainsFunc(named, func(c access.Credential) bool { return c.User == name }) {
				return nil, fmt.Errorf("nothing was deleted: user %q has no such credential; see `firn user list`", name)
			}
		}
		return each(registry, named, registry.remove)
	})
}

// each applies change to one credential at a time, because a request may name a user only once. The credential that the
// command has logged in with comes last, because changing it may close the connection.
func each(r registry, credentials []access.Credential, change func(access.Credential) error) (*users, error) {
	if c, ok := r.(cluster); ok {
		if i, last := slices.IndexFunc(credentials, c.loggedInWith), len(credentials)-1; i >= 0 {
			credentials[i], credentials[last] = credentials[last], credentials[i]
		}
	}
	var done []access.Credential
	var failed []error
	for _, c := range credentials {
		if err := change(c); err != nil {
			failed = append(failed, fmt.Errorf("user %s, %s: %w", c.User, c.Mechanism, err))
		} else {
			done = append(done, c)
		}
	}
	if len(done) == 0 {
		return nil, failed[0]
	}
	return shownUser(done), cli.Failures("credential", len(credentials), failed)
}
