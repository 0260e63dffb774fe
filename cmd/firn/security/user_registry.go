package security

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/broker/auth/login"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/vfs"
)

// registry is a store of SCRAM users: a cluster or a data directory. Its methods read only the user, mechanism and
// iterations of the credentials passed to them.
type registry interface {
	list() ([]access.Credential, error)
	set(c access.Credential, password string) error
	remove(c access.Credential) error
	Close()
}

// addRegistryFlags adds the flags that select a cluster or a data directory, and returns a function that opens the
// selected user store.
func addRegistryFlags(cmd *cobra.Command) func() (registry, error) {
	dir := cmd.Flags().String("data-dir", "",
		"work offline on the bootstrap users in this data `DIRECTORY`; a node adds them at startup if the cluster has "+
			"no users")
	brokers := cli.AddBrokerFlag(cmd)
	return func() (registry, error) {
		if !cmd.Flags().Changed("data-dir") {
			client, err := brokers.Connect(cmd.Context())
			return cluster{client}, err
		}
		if *dir == "" || cmd.Flags().Changed("brokers") || cmd.Flags().Changed("profile") {
			return nil, cli.UsageError(cmd, errors.New("use either --data-dir with a directory, or -b"))
		}
		if _, err := os.Stat(filepath.Join(*dir, "metadata")); err == nil {
			fmt.Fprintf(cmd.ErrOrStderr(), "firn: a node has already run in %s. These bootstrap users are added only if the "+
				"cluster has no users at startup; use -b HOST:PORT to manage the cluster's users\n", *dir)
		}
		return directory(*dir), nil
	}
}

// cluster is a registry that manages a running cluster's users through the Kafka protocol.
type cluster struct{ *cli.Session }

func (r cluster) list() (all []access.Credential, err error) {
	described, err := r.Admin.DescribeUserSCRAMs(r.Ctx)
	if err != nil {
		return nil, err
	}
	for _, user := range described.Sorted() {
		if user.Err != nil {
			return nil, cli.KafkaError(user.Err, user.ErrMessage)
		}
		for _, info := range user.CredInfos {
			all = append(all, access.Credential{
				User: user.User, Mechanism: access.Mechanism(info.Mechanism), Iterations: info.Iterations,
			})
		}
	}
	return all, nil
}

func (r cluster) set(c access.Credential, password string) error {
	return r.alter(c.User, nil, []kadm.UpsertSCRAM{
		{User: c.User, Mechanism: kadm.ScramMechanism(c.Mechanism), Iterations: c.Iterations, Password: password},
	})
}

func (r cluster) remove(c access.Credential) error {
	return r.alter(c.User, []kadm.DeleteSCRAM{{User: c.User, Mechanism: kadm.ScramMechanism(c.Mechanism)}}, nil)
}

func (r cluster) alter(user string, remove []kadm.DeleteSCRAM, set []kadm.UpsertSCRAM) error {
	results, err := r.Admin.AlterUserSCRAMs(r.Ctx, remove, set)
	if err != nil {
		return err
	}
	result, answered := results[user]
	return errors.Join(cli.RequireInResponse(answered), cli.KafkaError(result.Err, result.ErrMessage))
}

func (r cluster) loggedInWith(c access.Credential) bool {
	return r.Login != nil && r.Login.User == c.User && r.Login.Mechanism.Name() == c.Mechanism.String()
}

// directory is a registry that manages the bootstrap users in a node's data directory.
type directory string

func (d directory) list() ([]access.Credential, error) {
	return login.ReadFirstUsers(vfs.OS(), string(d))
}

func (d directory) set(c access.Credential, password string) error {
	made, err := login.NewCredentials(c.User, password, c.Iterations, c.Mechanism)
	if err != nil {
		return err
	}
	return login.AddFirstUsers(privateFiles{vfs.OS()}, string(d), made)
}

func (d directory) remove(c access.Credential) error {
	all, err := d.list()
	if err != nil {
		return err
	}
	rest := slices.DeleteFunc(all, func(other access.Credential) bool { return other.ID() == c.ID() })
	return login.WriteFirstUsers(privateFiles{vfs.OS()}, string(d), rest)
}

func (directory) Close() {}

// privateFiles creates files that only their owner can open, because SCRAM keys allow offline password guessing.
type privateFiles struct{ vfs.FS }

// Create implements vfs.FS. It removes an existing file instead of truncating it, so that a process that already has
// the file open cannot read the new keys.
func (p privateFiles) Create(name string) (vfs.File, error) {
	if err := p.Remove(name); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	if err := os.WriteFile(name, nil, 0o600); err != nil {
		return nil, err
	}
	return p.OpenReadWrite(name)
}
