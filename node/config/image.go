package config

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	// imageVariable is set in firn's container image. Only there does firn use the directories of Kafka's images, which
	// elsewhere may belong to a running Kafka.
	imageVariable = "FIRN_IN_IMAGE"
	// imageDataDir is the mount point of the data volume that firn's container image declares.
	imageDataDir = "/var/lib/firn"
)

func (c container) inImage() bool { return c.variables[imageVariable] == "true" }

// readMountedFile reads a server.properties that is mounted where Apache's or Bitnami's image expects it. It does so
// only in firn's image, and only if no file was specified. If the node has already run without the mounted file, the
// file is skipped and its path is returned in unread.
func (s *Sources) readMountedFile() (read bool, unread string, err error) {
	c := s.container()
	if s.FileName != "" || !c.inImage() {
		return false, "", nil
	}
	name := c.bitnamiFile("server.properties")
	if apache := c.root + "/mnt/shared/config/server.properties"; exists(apache) {
		name = apache
	}
	if name == "" || s.hasRunWithoutFile() {
		return false, name, nil
	}
	return true, "", s.ReadFile(name)
}

// hasRunWithoutFile reports whether the node has already run without a mounted properties file: the variables and flags
// alone point to an existing metadata directory that lacks MarkerName.
func (s *Sources) hasRunWithoutFile() bool {
	given, _ := readSources(*s) // Load reports the errors
	if given == nil {
		return false
	}
	dataDir, _ := given.Lookup("firn.data.dir")
	dirs := []string{filepath.Join(dataDir, "metadata")}
	if dir, _ := given.Lookup("metadata.log.dir"); dir != "" && !exists(dir, nestedDataDir) {
		dirs = append(dirs, dir)
	}
	has := func(file string) bool {
		return slices.ContainsFunc(dirs, func(dir string) bool { return exists(dir, file) })
	}
	return has("meta.properties") && !has(MarkerName)
}

// useKafkaVolume sets the default log.dirs of a new node in firn's image, if a volume is mounted at the data path of
// one of Kafka's images. Otherwise the data stays in the volume of firn's image, since files outside volumes are lost
// when the container is replaced.
func (r *reader) useKafkaVolume(cfg *Config) {
	c := r.container
	if !c.inImage() || r.isSet("log.dirs") || r.isSet("log.dir") || cfg.DataDir != c.root+imageDataDir ||
		exists(cfg.DataDir, "metadata") || exists(cfg.DataDir, "log") {
		return
	}
	table, err := os.ReadFile(c.root + "/proc/self/mountinfo")
	if err != nil {
		r.settings.warn("data is stored in %s because the mounted volumes could not be determined: %v", cfg.DataDir, err)
		return
	}
	var mounted []string
	for line := range strings.Lines(string(table)) {
		if fields := strings.Fields(line); len(fields) > 4 {
			mounted = append(mounted, fields[4])
		}
	}
	// Each entry is a log directory, followed by parents at which its volume may be mounted.
	for _, dirs := range [][]string{
		{"/var/lib/kafka/data", "/var/lib/kafka"},
		{"/bitnami/kafka/data", "/bitnami/kafka", "/bitnami"},
		{"/tmp/kraft-combined-logs"},
		{"/tmp/kafka-logs"},
	} {
		if slices.ContainsFunc(dirs, func(dir string) bool { return slices.Contains(mounted, dir) }) {
			r.imply("log.dirs", c.root+dirs[0], kafkaVolume)
			return
		}
	}
}

// kafkaVolume is reported as the source of log.dirs when useKafkaVolume sets it.
const kafkaVolume = "a mounted volume"
