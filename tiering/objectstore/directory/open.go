package directory

import (
	"context"
	"errors"

	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Connect implements objectstore.Connect for file:// URLs.
func Connect(_ context.Context, location storeurl.URL, setup objectstore.Setup) (objectstore.Backend, error) {
	if location.RawQuery != "" {
		return nil, errors.New("the URL does not name a directory: file:///PATH has three slashes and nothing after the path")
	}
	open := New
	if setup.ReadOnly {
		open = openReadOnly
	} else if setup.Reopen {
		open = reopenDirectory
	}
	d, err := open(setup.Heavy.FS(setup.FS), location.Path)
	if err != nil {
		return nil, err
	}
	return backend{Directory: d, Local: objectstore.Local(d.name())}, nil
}

type backend struct {
	*Directory
	objectstore.Local
	objectstore.NoVersions
}

var _ objectstore.Replaceable = backend{}

func (b backend) Probe(ctx context.Context, p objectstore.Probe) error {
	if err := b.checkRoot(); err != nil { // Report a missing root at once. Retries would delay startup.
		return b.failure(objectstore.OpList, "", err)
	}
	return b.Local.Probe(ctx, p)
}

func (b backend) Replaced() bool {
	_, err := b.fs.Stat(b.path(replacedName))
	return err == nil
}

func (b backend) ForgetReplaced() error { return b.fs.Remove(b.path(replacedName)) }
