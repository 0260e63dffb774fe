package base

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/firnlog/firn/broker/auth/login"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/textfile"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/node/lifecycle"
)

// firstUsers are the bootstrap users, which are added to a cluster that has no users.
type firstUsers struct {
	credentials []access.Credential
	// missing is the error for a firn.bootstrap.user.file that does not exist, or nil. It fails the startup only if the
	// cluster has no users.
	missing error
}

// openLogins creates the SASL login service and returns the bootstrap users. It runs before the metadata is opened,
// because other quorum members may have to authenticate. A restore accepts no logins, and takes its users from the
// checkpoint.
func (m *Metadata) openLogins(parts *lifecycle.Parts) (first firstUsers, err error) {
	options := login.Options{Logger: m.Logger, Registerer: m.Registerer, Audit: m.Audit, Network: m.Network}
	if !m.Restoring {
		if first, err = m.readFirstUsers(); err != nil {
			return first, err
		}
		options.Listeners, options.FirstUsers = m.Config.SASL.Listeners, first.credentials
	}
	if m.Logins, err = login.New(options); err == nil && len(options.Listeners) > 0 {
		parts.Run("logins", m.Logins.Run)
	}
	return first, err
}

func (m *Metadata) readFirstUsers() (first firstUsers, err error) {
	stored, err := login.ReadFirstUsers(m.FS, m.Config.DataDir)
	if err != nil {
		return first, err
	}
	listed, err := readUserList(m.FS, m.Config.SASL.FirstUsersFile)
	if err != nil {
		first.missing = fmt.Errorf("firn.bootstrap.user.file: %w", err)
		if !errors.Is(err, fs.ErrNotExist) {
			return first, first.missing
		}
	}
	first.credentials = login.Merge(stored, listed, m.Config.SASL.FirstUsers)
	return first, nil
}

func readUserList(fsys vfs.FS, name string) ([]access.Credential, error) {
	if name == "" {
		return nil, nil
	}
	data, err := vfs.ReadFile(fsys, name)
	if err != nil {
		return nil, err
	}
	return login.ParseUserList(string(textfile.Decode(data)))
}

// addFirstUsers adds the bootstrap users if the cluster has no users. If several nodes try, only one succeeds.
func (m *Metadata) addFirstUsers(ctx context.Context, first firstUsers) error {
	empty := m.Meta.Image().CredentialCount() == 0
	switch {
	case !empty:
	case first.missing != nil:
		return first.missing
	case len(first.credentials) == 0:
		m.warnOfNoUsers()
	default:
		if _, err := m.Meta.Propose(ctx, command.AlterCredentials{First: true, Set: first.credentials}); err != nil {
			return fmt.Errorf("add the bootstrap users: %w", err)
		}
	}
	for _, credential := range first.credentials {
		stored, known := m.Meta.Image().Credential(credential.User, credential.Mechanism)
		if !known {
			m.Logger.Warn("skipped bootstrap user because the cluster already has users; use `firn user add` on the running "+
				"cluster",
				"user", credential.User, "mechanism", credential.Mechanism.String())
		} else if empty && bytes.Equal(stored.Salt, credential.Salt) {
			m.Logger.Info("added bootstrap user", "user", credential.User, "mechanism", credential.Mechanism.String())
		}
	}
	return nil
}

func (m *Metadata) warnOfNoUsers() {
	for name, listener := range m.Config.SASL.Listeners {
		if !m.Restoring && !listener.OfControllers && listener.Tokens == nil &&
			!slices.Contains(listener.Mechanisms, login.Plain) {
			m.Logger.Warn("no client can authenticate because the cluster has no users; set firn.bootstrap.user.file, or run "+
				"`firn user add NAME --data-dir DIR`, and restart", "listener", name)
		}
	}
}

// storeSaltSecret stores the secret from which the SCRAM salts of unknown users are derived, if it is needed and not
// yet in the metadata. It returns false if the write fails. If several nodes write at once, the last one wins.
func (m *Metadata) storeSaltSecret(ctx context.Context) bool {
	store, due := login.MissingSecret(m.Meta.Image(), m.Config.SASL.Listeners)
	if !due || m.Restoring {
		return true
	}
	_, err := m.Meta.Propose(ctx, store)
	if err != nil && ctx.Err() == nil {
		m.Logger.Warn("failed to store the secret for the salts of unknown users", "err", err)
	}
	return err == nil
}
