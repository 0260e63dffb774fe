package login

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/vfs"
)

// FirstUsersName is the file in a data directory with the bootstrap users, which are added to a cluster that has no
// users. Its format is in docs/internals/format.md.
const FirstUsersName = "first-users.json"

const firstUsersVersion = 1

type firstUsersFile struct {
	Version     int               `json:"version"`
	Credentials []firstCredential `json:"credentials"`
}

type firstCredential struct {
	User       string `json:"user"`
	Mechanism  string `json:"mechanism"`
	Iterations int32  `json:"iterations"`
	Salt       []byte `json:"salt"`
	StoredKey  []byte `json:"stored_key"`
	ServerKey  []byte `json:"server_key"`
}

// ReadFirstUsers reads the bootstrap users from a data directory. It returns no users and no error if the file does not
// exist.
func ReadFirstUsers(fsys vfs.FS, dataDir string) (credentials []access.Credential, err error) {
	name := path.Join(dataDir, FirstUsersName)
	data, err := vfs.ReadFile(fsys, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if credentials, err = decodeFirstUsers(data); err != nil {
		return nil, fmt.Errorf("%s: %w; remove the file and add the users again", name, err)
	}
	return credentials, nil
}

func decodeFirstUsers(data []byte) (credentials []access.Credential, err error) {
	var file firstUsersFile
	if err := json.Unmarshal(data, &file); err != nil {
		return nil, err
	}
	if file.Version != firstUsersVersion {
		return nil, fmt.Errorf("version %d is not supported by release %s", file.Version, buildinfo.Release)
	}
	for _, one := range file.Credentials {
		mechanism, known := scramMechanism(one.Mechanism)
		if !known {
			return nil, fmt.Errorf("unknown mechanism %q", one.Mechanism)
		}
		credential := access.Credential{
			User: one.User, Mechanism: mechanism, Iterations: one.Iterations, Salt: one.Salt, StoredKey: one.StoredKey,
			ServerKey: one.ServerKey,
		}
		if err := credential.Validate(); err != nil {
			return nil, err
		}
		credentials = append(credentials, credential)
	}
	return credentials, nil
}

// WriteFirstUsers atomically replaces the bootstrap users in a data directory. It creates the directory if necessary.
func WriteFirstUsers(fsys vfs.FS, dataDir string, credentials []access.Credential) error {
	file := firstUsersFile{Version: firstUsersVersion, Credentials: []firstCredential{}}
	for _, one := range credentials {
		file.Credentials = append(file.Credentials, firstCredential{
			one.User, one.Mechanism.String(), one.Iterations, one.Salt, one.StoredKey, one.ServerKey,
		})
	}
	data, err := json.MarshalIndent(file, "", "  ")
	if err != nil {
		return err
	}
	if err := vfs.MkdirAllDurable(fsys, dataDir); err != nil {
		return err
	}
	return vfs.WriteFileAtomic(fsys, path.Join(dataDir, FirstUsersName), append(data, '\n'))
}

// AddFirstUsers adds credentials to the bootstrap users in a data directory, replacing any with the same user and
// mechanism.
func AddFirstUsers(fsys vfs.FS, dataDir string, credentials []access.Credential) error {
	before, err := ReadFirstUsers(fsys, dataDir)
	if err != nil {
		return err
	}
	return WriteFirstUsers(fsys, dataDir, Merge(before, credentials))
}

// Merge joins lists of credentials. For the same user and mechanism, the last one wins.
func Merge(lists ...[]access.Credential) (merged []access.Credential) {
	for _, credential := range slices.Concat(lists...) {
		merged = append(slices.DeleteFunc(merged, withID(credential.ID())), credential)
	}
	return merged
}
