package source

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/security/clientconfig"
)

// Errors that a retry does not fix.
var (
	ErrSelf           = errors.New("the address leads to this cluster, not to the source")
	ErrOtherCluster   = errors.New("the address leads to another cluster than the link's source")
	ErrConfig         = errors.New("the link's properties file is not usable")
	ErrAuthentication = errors.New("authentication at the source failed")
	ErrUnsupported    = errors.New("the source does not support the request")
)

const (
	// maxNameLength limits the length of a link name, which appears in file names, client ids and metric labels.
	maxNameLength = 64
	// maxAddresses and maxAddressLength limit the number and length of a link's source addresses. A host name has at most
	// 253 characters.
	maxAddresses     = 100
	maxAddressLength = 260
)

// Options are the settings that all links of a node share.
type Options struct {
	Network network.Network
	Files   map[string]string // the paths of properties files (firn.link.NAME.config), by link name
	Dir     string            // firn.link.config.dir
	Environ []string          // the environment for config providers in a properties file
	Self    func() string     // returns this cluster's id
}

// Link identifies a source.
type Link struct {
	Name      string
	Addresses []string
	// ClusterID is the source's cluster id. It is empty before the link is created, in which case the client adopts the id
	// of the first cluster that it reaches.
	ClusterID string
}

// ValidateName rejects a link name that is not safe to use as a file name, including on case-insensitive file systems.
func ValidateName(name string) error {
	if name == "" || len(name) > maxNameLength || name[0] == '-' ||
		strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789_-") != "" {
		return fmt.Errorf("%.80q is not a valid link name: use 1 to %d lowercase letters, digits, _ and -, and do not "+
			"start with -", name, maxNameLength)
	}
	return nil
}

// ValidateAddresses checks that there are 1 to maxAddresses addresses, each of the form HOST:PORT. The error does not
// quote an address with an @, which may contain a password.
func ValidateAddresses(addresses []string) error {
	if len(addresses) == 0 || len(addresses) > maxAddresses {
		return fmt.Errorf("a link requires 1 to %d addresses of the source, as HOST:PORT", maxAddresses)
	}
	for _, address := range addresses {
		if strings.Contains(address, "@") {
			return errors.New("an address of the source must be HOST:PORT: put credentials into the link's properties file")
		}
		host, port, err := net.SplitHostPort(address)
		number, invalid := strconv.ParseUint(port, 10, 16)
		if err != nil || invalid != nil || number == 0 || host == "" || len(address) > maxAddressLength ||
			strings.ContainsFunc(host, func(r rune) bool { return r <= ' ' || r == '/' || r == ',' }) {
			return fmt.Errorf("%.80q is not an address of the form HOST:PORT", address)
		}
	}
	return nil
}

// config holds the connection settings from one read of the link's properties file.
type config struct {
	*clientconfig.Config
	bootstrap []string
}

// load reads the link's properties file.
//
// The creator of a link chooses its addresses, but need not be allowed to read the file. Credentials are therefore sent
// only to the file's own bootstrap servers, and to the brokers that those advertise.
func (o *Options) load(link Link) (config, error) {
	file, err := o.fileOf(link.Name)
	if err != nil {
		return config{}, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	if file == "" {
		return config{Config: &clientconfig.Config{}, bootstrap: link.Addresses}, ValidateAddresses(link.Addresses)
	}
	loaded, err := clientconfig.LoadFile(file, o.Environ)
	if err != nil {
		return config{}, fmt.Errorf("%w: %s: %w", ErrConfig, file, err)
	}
	if loaded.Brokers == "" {
		if loaded.Login != nil || loaded.TLS != nil && loaded.TLS.GetClientCertificate != nil {
			return config{}, fmt.Errorf("%w: %s has credentials, so it must name the source that may receive them: add "+
				"bootstrap.servers", ErrConfig, file)
		}
		return config{Config: loaded, bootstrap: link.Addresses}, ValidateAddresses(link.Addresses)
	}
	listed := strings.Split(loaded.Brokers, ",")
	// Keep the value out of the error: after a stray backslash it includes the file's next line, which may hold a secret.
	if ValidateAddresses(listed) != nil {
		return config{}, fmt.Errorf("%w: bootstrap.servers in %s must be a list of HOST:PORT", ErrConfig, file)
	}
	for _, address := range link.Addresses {
		same := func(other string) bool { return strings.EqualFold(other, address) }
		if link.ClusterID == "" && !slices.ContainsFunc(listed, same) {
			return config{}, fmt.Errorf("%w: %s is not in the bootstrap.servers of %s: use one of those, or add it there",
				ErrConfig, address, file)
		}
	}
	return config{Config: loaded, bootstrap: listed}, nil
}

// fileOf returns the path of a link's properties file, or "" if it has none.
func (o *Options) fileOf(name string) (string, error) {
	if err := ValidateName(name); err != nil {
		return "", err
	}
	file, named := o.Files[name]
	if !named {
		if o.Dir == "" {
			return "", nil
		}
		file = filepath.Join(o.Dir, name+".properties")
	}
	switch info, err := os.Stat(file); {
	case !named && errors.Is(err, fs.ErrNotExist):
		return "", nil
	case err != nil:
		return "", err
	case !info.Mode().IsRegular(): // reading a named pipe would block
		return "", fmt.Errorf("%s is not a regular file", file)
	}
	return file, nil
}
