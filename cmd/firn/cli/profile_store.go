package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"

	"github.com/firnlog/firn/internal/security/clientconfig"
)

const (
	// NoProfile is the reserved name that selects no profile.
	NoProfile = "none"

	profileSuffix = ".properties"
	currentFile   = "current" // holds the name of the current profile
)

// Profiles is a directory with one file of client properties for each profile.
type Profiles struct{ Dir string }

// UserProfiles returns the profiles of the user who runs this process. Dir is empty if there is no home directory.
func UserProfiles() Profiles {
	if dir := os.Getenv("FIRN_PROFILE_DIR"); dir != "" {
		return Profiles{dir}
	}
	dir, err := os.UserConfigDir()
	if err != nil {
		return Profiles{}
	}
	return Profiles{filepath.Join(dir, "firn", "profiles")}
}

type profilesKey struct{}

// WithProfiles makes profiles available to the commands that run with the returned context. Without it, a command uses
// no profile and ignores FIRN_PROFILE, so that tests and commands inside a node never reach the user's clusters.
func WithProfiles(ctx context.Context, profiles Profiles) context.Context {
	return context.WithValue(ctx, profilesKey{}, &profiles)
}

// WithoutProfiles reverts WithProfiles.
func WithoutProfiles(ctx context.Context) context.Context {
	return context.WithValue(ctx, profilesKey{}, nil)
}

// ProfilesOf returns the profiles of WithProfiles, if any. ctx is nil for a command that is not being executed.
func ProfilesOf(ctx context.Context) (profiles Profiles, enabled bool) {
	if ctx != nil {
		if found, ok := ctx.Value(profilesKey{}).(*Profiles); ok {
			return *found, true
		}
	}
	return Profiles{}, false
}

// File returns the path of a profile, which need not exist.
func (p Profiles) File(name string) (string, error) {
	if !regexp.MustCompile(`^[\pL\pN][\pL\pN._-]{0,63}$`).MatchString(name) || name == NoProfile {
		return "", fmt.Errorf("a profile's name has up to 64 letters, digits, dots, hyphens and underscores, and is not %q",
			NoProfile)
	}
	if p.Dir == "" {
		return "", errors.New("there is no directory for profiles: set HOME or FIRN_PROFILE_DIR")
	}
	return filepath.Join(p.Dir, name+profileSuffix), nil
}

// Names returns the sorted names of the profiles.
func (p Profiles) Names() (names []string, err error) {
	entries, err := os.ReadDir(p.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list the profiles: %w", err)
	}
	for _, entry := range entries {
		if name, found := strings.CutSuffix(entry.Name(), profileSuffix); found {
			names = append(names, name)
		}
	}
	return names, nil
}

// Find returns the path of an existing profile. The error for an unknown name lists the known ones.
func (p Profiles) Find(name string) (string, error) {
	file, err := p.File(name)
	if err != nil {
		return "", err
	}
	if _, err = os.Lstat(file); !errors.Is(err, fs.ErrNotExist) {
		return file, err
	}
	if names, _ := p.Names(); len(names) > 0 {
		return "", fmt.Errorf("unknown profile %q: use one of %s", name, strings.Join(names, ", "))
	}
	return "", fmt.Errorf("unknown profile %q: there are none in %s; `firn profile create` adds one", name, p.Dir)
}

// Read returns a profile's properties and its path. It rejects a file that other users can access.
func (p Profiles) Read(name string) (written clientconfig.Written, file string, err error) {
	if file, err = p.Find(name); err != nil {
		return nil, "", err
	}
	if info, err := os.Stat(file); err == nil && info.Mode().Perm()&0o077 != 0 && runtime.GOOS != "windows" {
		return nil, "", fmt.Errorf("other users can access the profile %s: run `chmod 600 '%s'`", name,
			strings.ReplaceAll(file, "'", `'\''`))
	}
	if written, err = clientconfig.ReadWritten(file, nil); err != nil {
		return nil, "", fmt.Errorf("profile %s: %w", name, err)
	}
	return written, file, nil
}

// Write creates or replaces a profile, unless its properties are invalid.
func (p Profiles) Write(name string, written clientconfig.Written) error {
	file, err := p.File(name)
	if err != nil {
		return err
	}
	if _, err := profileSeeds(written); err != nil {
		return err
	}
	return p.replace(file, written.Bytes(), func(draft string) error {
		cfg, err := clientconfig.Load(draft, os.Environ())
		if err == nil {
			_, err = cfg.Registry()
		}
		return err
	})
}

// Current returns the name that SetCurrent has stored, or "".
func (p Profiles) Current() (string, error) {
	file := filepath.Join(p.Dir, currentFile)
	// A service user may have inherited a home directory that it cannot enter, so any error means that there is none.
	if _, err := os.Stat(file); err != nil || p.Dir == "" {
		return "", nil //nolint:nilerr // see above
	}
	name, err := os.ReadFile(file)
	if err != nil {
		return "", fmt.Errorf("read the name of the current profile: %w", err)
	}
	return strings.Trim(string(name), "\ufeff \t\r\n"), nil
}

// SetCurrent stores the name of the profile that commands use by default, which may be NoProfile.
func (p Profiles) SetCurrent(name string) error {
	file := filepath.Join(p.Dir, currentFile)
	if name != NoProfile {
		return p.replace(file, []byte(name+"\n"), func(string) error { return nil })
	}
	if p.Dir == "" {
		return nil
	}
	if err := os.Remove(file); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// replace writes a file atomically, for its owner only, if check accepts the draft.
func (p Profiles) replace(file string, content []byte, check func(draft string) error) error {
	if err := os.MkdirAll(p.Dir, 0o700); err != nil {
		return err
	}
	draft, err := os.CreateTemp(p.Dir, ".draft-")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(draft.Name()) }() // fails after the rename
	_, err = draft.Write(content)
	if err = errors.Join(err, draft.Sync(), draft.Close()); err != nil {
		return err
	}
	if err := check(draft.Name()); err != nil {
		return err
	}
	return os.Rename(draft.Name(), file)
}
