package properties

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/textfile"
)

const (
	// ProvidersSetting is the setting that lists the providers. It is also the prefix of their own settings.
	ProvidersSetting = "config.providers"
	classes          = "org.apache.kafka.common.config.provider."
	// maxFileBytes limits the size of a file from which a value is read. It is several times the size of a PEM bundle of
	// all public CAs.
	maxFileBytes = 1 << 20
)

// Providers holds the config providers that a configuration declares.
type Providers struct {
	settings map[string]string
	environ  []string
}

// NewProviders returns the config providers declared in all, the complete configuration. environ has the format of
// os.Environ.
func NewProviders(all map[string]string, environ []string) *Providers {
	return &Providers{all, environ}
}

// reference is ${name:key} or ${name:path:key}.
type reference struct{ name, path, key string }

// replace calls value for each ${…} reference in text and substitutes the result. If value returns false, the reference
// is left unchanged.
func replace(text string, value func(reference) (string, bool)) string {
	if !strings.Contains(text, "${") {
		return text
	}
	form := regexp.MustCompile(`\$\{([^}:]*):(?:([^}:]*):)?([^}]*)\}`)
	return form.ReplaceAllStringFunc(text, func(whole string) string {
		parts := form.FindStringSubmatch(whole)
		if found, known := value(reference{parts[1], parts[2], parts[3]}); known {
			return found
		}
		return whole
	})
}

// Resolve substitutes references to declared providers, and also returns the substituted values. It is not recursive.
func (p *Providers) Resolve(text string) (resolved string, pieces []string, err error) {
	resolved = replace(text, func(r reference) (string, bool) {
		if !p.declared(r.name) {
			return "", false
		}
		piece, failure := p.read(r)
		if failure != nil {
			err = cmp.Or(err, fmt.Errorf("config provider %s: %w", r.name, failure))
		}
		pieces = append(pieces, piece)
		return piece, true
	})
	return resolved, pieces, err
}

// CheckDeclared returns an error if text refers to an undeclared provider. Resolve leaves such a reference unchanged,
// which is rarely intended in a password.
func (p *Providers) CheckDeclared(text string) (err error) {
	replace(text, func(r reference) (string, bool) {
		if !p.declared(r.name) {
			err = fmt.Errorf("its ${NAME:…} does not name a config provider: set %[1]s=NAME and "+
				"%[1]s.NAME.class=%[2]sFileConfigProvider, DirectoryConfigProvider or EnvVarConfigProvider",
				ProvidersSetting, classes)
		}
		return "", false
	})
	return err
}

func (p *Providers) declared(name string) bool {
	return slices.Contains(list(p.settings[ProvidersSetting]), name) && p.of(name, "class") != ""
}

func (p *Providers) of(name, key string) string {
	return strings.TrimSpace(p.settings[ProvidersSetting+"."+name+"."+key])
}

func list(text string) []string {
	entries := strings.Split(text, ",")
	for i := range entries {
		entries[i] = strings.TrimSpace(entries[i])
	}
	return slices.DeleteFunc(entries, func(entry string) bool { return entry == "" })
}

func (p *Providers) read(r reference) (string, error) {
	switch class := p.of(r.name, "class"); class {
	case classes + "EnvVarConfigProvider":
		return p.variable(r)
	case classes + "FileConfigProvider":
		return p.property(r)
	case classes + "DirectoryConfigProvider":
		if r.key != filepath.Base(r.key) {
			return "", fmt.Errorf("%s is not the name of a file in the directory", r.key)
		}
		if err := p.checkPath(r); err != nil {
			return "", err
		}
		return ReadSecret(filepath.Join(r.path, r.key))
	default:
		return "", fmt.Errorf("firn does not load Java classes and does not support %s: it supports %sFileConfigProvider, "+
			"DirectoryConfigProvider and EnvVarConfigProvider", class, classes)
	}
}

func (p *Providers) variable(r reference) (string, error) {
	allowed, err := regexp.MatchString("^(?:"+cmp.Or(p.of(r.name, "param.allowlist.pattern"), ".*")+")$", r.key)
	switch {
	case err != nil:
		return "", fmt.Errorf("allowlist.pattern: %w", err)
	case r.path != "":
		return "", fmt.Errorf("it takes no path and no default: write ${%s:NAME}", r.name)
	case !allowed:
		return "", fmt.Errorf("allowlist.pattern does not match %s", r.key)
	}
	for _, variable := range slices.Backward(p.environ) {
		if value, found := strings.CutPrefix(variable, r.key+"="); found {
			return value, nil
		}
	}
	return "", fmt.Errorf("environment variable %s is not set", r.key)
}

func (p *Providers) property(r reference) (string, error) {
	if err := p.checkPath(r); err != nil {
		return "", err
	}
	data, err := readFile(r.path)
	if err != nil {
		return "", err
	}
	entries, err := Parse(r.path, data)
	if errors.Is(err, textfile.ErrNotUTF8) {
		return "", err
	}
	if err != nil {
		return "", fmt.Errorf("%s is not a properties file", r.path) // the parser's error may quote secrets
	}
	for _, entry := range slices.Backward(entries) {
		if entry.Name == r.key {
			return entry.Value, nil
		}
	}
	return "", fmt.Errorf("%s has no key %s", r.path, r.key)
}

func (p *Providers) checkPath(r reference) error {
	if r.path == "" {
		return errors.New("it requires a path: write ${" + r.name + ":PATH:KEY}")
	}
	allowed := list(p.of(r.name, "param.allowed.paths"))
	if len(allowed) == 0 || slices.ContainsFunc(allowed, func(root string) bool {
		below, err := filepath.Rel(root, r.path)
		return err == nil && filepath.IsLocal(below)
	}) {
		return nil
	}
	return fmt.Errorf("%s is outside of allowed.paths", r.path)
}

// ReadSecret reads a file that holds one value, and trims trailing line breaks.
func ReadSecret(name string) (string, error) {
	data, err := readFile(name)
	return strings.TrimRight(strings.TrimPrefix(string(data), "\ufeff"), "\r\n"), err
}

func readFile(name string) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, maxFileBytes+1))
	if len(data) > maxFileBytes {
		return nil, fmt.Errorf("%s is larger than %d bytes, too large for a setting", name, maxFileBytes)
	}
	return data, err
}
