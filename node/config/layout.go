package config

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/firnlog/firn/broker/auth/login"
	"github.com/firnlog/firn/internal/settings"
)

// nestedDataDir is the name of the data directory when it is placed inside a log directory. It cannot collide with a
// partition directory, whose name ends in a number.
const nestedDataDir = "__firn"

// nestDataDir points cfg.DataDir into a log directory if the settings suggest that the operator expects all data there,
// as in Kafka. A container that has a volume only for its logs would otherwise lose its metadata when it is replaced.
func (r *reader) nestDataDir(cfg *Config) {
	dirs := r.settings.values["log.dirs"]
	if dirs.text == "" {
		dirs = r.settings.values["log.dir"]
	}
	logDirs := settings.ParseList(dirs.text)
	if len(logDirs) == 0 {
		return
	}
	// Kafka keeps its metadata among the partitions if metadata.log.dir is a log directory.
	metadata, hasMetadataDir := r.settings.values["metadata.log.dir"]
	shared := slices.IndexFunc(logDirs, func(dir string) bool {
		return metadata.text != "" && settings.SameDirectory(dir, metadata.text)
	})
	if shared >= 0 {
		delete(r.settings.values, "metadata.log.dir")
	}
	// Keep using an existing nested data directory, regardless of the other settings.
	at := slices.IndexFunc(logDirs, func(dir string) bool {
		_, err := os.Stat(filepath.Join(dir, nestedDataDir))
		return err == nil
	})
	if at < 0 {
		_, chosen := r.settings.values["firn.data.dir"]
		if below, err := filepath.Rel(cfg.DataDir, logDirs[0]); err == nil && filepath.IsLocal(below) {
			chosen = true // logs inside the default data directory imply that the operator chose that directory
		}
		at = max(shared, 0)
		forKafka := strings.HasPrefix(dirs.origin, "KAFKA_") || dirs.origin == kafkaVolume ||
			r.mountedFile && cfg.DataDir == r.container.root+imageDataDir
		if shared < 0 && (hasMetadataDir || chosen && !forKafka) {
			return
		}
		if !isNew(cfg.DataDir, logDirs[at]) {
			if shared >= 0 {
				r.settings.warn("metadata.log.dir (%s) is ignored: the node already has data, and keeps its metadata under %s",
					metadata.origin, cfg.DataDir)
			}
			return
		}
	}
	r.settings.outerDataDir, cfg.DataDir = cfg.DataDir, filepath.Join(logDirs[at], nestedDataDir)
	delete(r.settings.values, "firn.data.dir")
	r.settings.defaults["firn.data.dir"] = cfg.DataDir
}

// isNew reports whether it is certain that no node has used a data directory and a log directory.
func isNew(dataDir, logDir string) bool {
	return !slices.ContainsFunc([]string{
		filepath.Join(dataDir, "metadata"), filepath.Join(dataDir, "bucket"), filepath.Join(dataDir, login.FirstUsersName),
		filepath.Join(logDir, "meta.properties"),
	}, func(name string) bool { return exists(name) })
}
