package config

import (
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
)

// In returns a copy of the configuration with dir as its data directory. The paths of the logs, the metadata and a
// directory bucket are rebased onto dir if they were under the old data directory. Assigning DataDir directly would
// leave those paths unchanged.
func (c Config) In(dir string) Config {
	m := move{from: c.DataDir, to: dir}
	c.DataDir = dir
	c.MetadataDir = m.path(c.MetadataDir)
	c.LogDirs = slices.Clone(c.LogDirs)
	logs := m
	if c.Settings != nil && c.Settings.outerDataDir != "" {
		logs.from = c.Settings.outerDataDir
	}
	for i := range c.LogDirs {
		c.LogDirs[i] = logs.path(c.LogDirs[i])
	}
	c.ObjectStore = m.store(c.ObjectStore)
	if c.Settings != nil {
		c.Settings = c.Settings.with(map[string]string{
			"firn.data.dir": dir, "metadata.log.dir": c.MetadataDir, "log.dir": c.LogDirs[0],
			"log.dirs": strings.Join(c.LogDirs, ","), "firn.object.store": c.ObjectStore,
		})
	}
	return c
}

// with returns a copy of s with the given values. Apart from firn.data.dir, it changes only settings that are set
// explicitly or have a node-specific default.
func (s *Settings) with(values map[string]string) *Settings {
	changed := &Settings{
		values: maps.Clone(s.values), defaults: maps.Clone(s.defaults), notices: s.notices, mistakes: s.mistakes,
		ignored: s.ignored, needsMarker: s.needsMarker,
	}
	for name, text := range values {
		if value, set := changed.values[name]; set {
			value.text = text
			changed.values[name] = value
		} else if _, has := changed.defaults[name]; has || name == "firn.data.dir" {
			changed.defaults[name] = text
		}
	}
	return changed
}

// move maps paths from one directory to another.
type move struct{ from, to string }

// path rebases a path under m.from onto m.to, and returns any other path unchanged.
func (m move) path(path string) string {
	below, err := filepath.Rel(m.from, path)
	if err != nil || !filepath.IsLocal(below) {
		return path
	}
	return filepath.Join(m.to, below)
}

// store rebases the absolute path of a file:// bucket URL from m.from onto m.to. It returns other URLs unchanged.
func (m move) store(store string) string {
	place, err := url.Parse(store)
	if err != nil || place.Scheme != "file" {
		return store
	}
	from, err := filepath.Abs(m.from)
	if err != nil {
		return store
	}
	to, err := filepath.Abs(m.to)
	if err != nil {
		return store
	}
	place.Path = filepath.ToSlash(move{from: from, to: to}.path(filepath.FromSlash(place.Path)))
	return place.String()
}
