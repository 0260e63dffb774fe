package state

import (
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// manifestMarker is the name prefix of the empty file that points to Pebble's current manifest.
const manifestMarker = "marker.manifest."

// markerLastFS syncs the directory before Pebble creates the marker file that points to a new MANIFEST. Pebble itself
// syncs the directory only after creating both files, so a power loss could leave the marker without the MANIFEST, and
// the database would not open.
type markerLastFS struct{ vfs.FS }

// Create implements vfs.FS.
func (m markerLastFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if strings.HasPrefix(m.PathBase(name), manifestMarker) {
		if err := syncDir(m.FS, m.PathDir(name)); err != nil {
			return nil, err
		}
	}
	return m.FS.Create(name, category)
}

// Unwrap implements vfs.FS.
func (m markerLastFS) Unwrap() vfs.FS { return m.FS }
