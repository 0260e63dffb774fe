package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strconv"

	"github.com/magiconair/properties"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// Owner identifies the cluster and node that a directory belongs to.
type Owner struct {
	ClusterID kafka.UUID
	NodeID    kafka.BrokerID
}

// MetaProperties is the content of Kafka's meta.properties, version 1. The file keeps a broker from starting on another
// broker's data.
type MetaProperties struct {
	Owner
	DirectoryID kafka.UUID
}

const metaPropertiesVersion = "1"

// ReadMetaProperties reads a directory's meta.properties. It returns fs.ErrNotExist if there is none.
func ReadMetaProperties(fsys vfs.FS, dir string) (MetaProperties, error) {
	name := path.Join(dir, metaPropertiesName)
	data, err := vfs.ReadFile(fsys, name)
	if err != nil {
		return MetaProperties{}, err
	}
	meta, err := parseMetaProperties(data)
	if err != nil {
		return MetaProperties{}, fmt.Errorf("%s: %w", name, err)
	}
	return meta, nil
}

func parseMetaProperties(data []byte) (MetaProperties, error) {
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	values, err := loader.LoadBytes(data)
	if err != nil {
		return MetaProperties{}, err
	}
	if version := values.GetString("version", ""); version != metaPropertiesVersion {
		return MetaProperties{}, fmt.Errorf("version is %q, expected %s", version, metaPropertiesVersion)
	}
	var meta MetaProperties
	if meta.ClusterID, err = kafka.ParseUUID(values.GetString("cluster.id", "")); err != nil {
		return MetaProperties{}, fmt.Errorf("cluster.id: %w", err)
	}
	nodeID, err := strconv.ParseInt(values.GetString("node.id", ""), 10, 32)
	if err != nil {
		return MetaProperties{}, fmt.Errorf("node.id: %w", err)
	}
	meta.NodeID = kafka.BrokerID(nodeID)
	if meta.DirectoryID, err = kafka.ParseUUID(values.GetString("directory.id", "")); err != nil {
		return MetaProperties{}, fmt.Errorf("directory.id: %w", err)
	}
	return meta, nil
}

func (m MetaProperties) encode() []byte {
	return fmt.Appendf(nil, "version=%s\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\n",
		metaPropertiesVersion, m.ClusterID, m.NodeID, m.DirectoryID)
}

// WriteMetaProperties durably writes a directory's meta.properties.
func WriteMetaProperties(fsys vfs.FS, dir string, meta MetaProperties) error {
	return vfs.WriteFileAtomic(fsys, path.Join(dir, metaPropertiesName), meta.encode())
}

// ClaimDirectory checks that a directory's meta.properties names owner, or writes that file if it is missing. It
// returns the directory's id.
func ClaimDirectory(fsys vfs.FS, dir Directory, owner Owner) (kafka.UUID, error) {
	meta, err := ReadMetaProperties(fsys, dir.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return newClaim(fsys, dir, owner)
	}
	if err != nil {
		return kafka.UUID{}, err
	}
	name := path.Join(dir.Path, metaPropertiesName)
	switch {
	case meta.ClusterID != owner.ClusterID:
		return kafka.UUID{}, fmt.Errorf("%s belongs to cluster %s, but this is cluster %s: check that it is the right "+
			"directory",
			name, meta.ClusterID, owner.ClusterID)
	case meta.NodeID != owner.NodeID:
		return kafka.UUID{}, fmt.Errorf("%s belongs to node %d, but this is node %d: set node.id=%d or use another directory",
			name, meta.NodeID, owner.NodeID, meta.NodeID)
	case !dir.ID.IsZero() && meta.DirectoryID != dir.ID:
		return kafka.UUID{}, fmt.Errorf("%s has directory id %s, expected %s: check whether the directories were swapped",
			name, meta.DirectoryID, dir.ID)
	}
	return meta.DirectoryID, nil
}

func newClaim(fsys vfs.FS, dir Directory, owner Owner) (kafka.UUID, error) {
	meta := MetaProperties{Owner: owner, DirectoryID: dir.ID}
	if meta.DirectoryID.IsZero() {
		meta.DirectoryID = kafka.NewUUID()
	}
	if err := WriteMetaProperties(fsys, dir.Path, meta); err != nil {
		return kafka.UUID{}, fmt.Errorf("claim log directory %s: %w", dir.Path, err)
	}
	return meta.DirectoryID, nil
}
