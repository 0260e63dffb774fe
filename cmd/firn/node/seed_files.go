package node

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/textfile"
)

// seedTopic holds the input files and command flags that a seed directory provides for one topic.
type seedTopic struct {
	inputs []string // files and directories; without any, the topic stays empty
	flags  []string

	keySchema, valueSchema string // files; empty if there is none
}

// readSeedDir returns the topics of a seed directory by name, and the entries that it ignored because they are hidden
// or lack a known extension, or are schemas that no topic needs.
func readSeedDir(dir string) (topics map[string]seedTopic, ignored []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, nil, err
	}
	// Only known extensions are cut off, because topic names may contain dots.
	extensions := regexp.MustCompile(`(?i)(\.(csv|tsv|json|jsonl|ndjson|parquet))?(\.(gz|zst|zstd|bz2|lz4|zip))?$`)
	topics = map[string]seedTopic{}
	for _, entry := range entries {
		if strings.ContainsAny(entry.Name()[:1], "._") { // skip hidden files, as `firn import` does
			if !strings.HasPrefix(entry.Name(), "..") { // Kubernetes keeps a ConfigMap's content there
				ignored = append(ignored, entry.Name())
			}
			continue
		}
		path := filepath.Join(dir, entry.Name())
		info, err := os.Stat(path) // os.Stat follows symlinks, which a mounted Kubernetes ConfigMap consists of
		if err != nil {
			return nil, nil, err
		}
		if base, isSchema := cutSchemaExtension(entry.Name()); isSchema && !info.IsDir() {
			if added, err := addSeedSchema(topics, base, path); err != nil {
				return nil, nil, err
			} else if !added {
				ignored = append(ignored, entry.Name())
			}
			continue
		}
		if info.IsDir() && holdsOnlySchemas(path) {
			continue
		}
		name, isFlags := strings.CutSuffix(entry.Name(), ".flags")
		if info.IsDir() {
			name, isFlags = entry.Name(), false
		} else if !isFlags {
			name = extensions.ReplaceAllString(name, "")
		}
		topic := topics[name]
		switch {
		case isFlags:
			if topic.flags, err = readSeedFlags(path); err != nil {
				return nil, nil, err
			}
		case !info.IsDir() && name == entry.Name():
			ignored = append(ignored, name)
			continue
		case info.IsDir() || info.Size() > 0:
			topic.inputs = append(topic.inputs, path)
		}
		topics[name] = topic
	}
	used := referencedSchemas(dir, topics)
	return topics, slices.DeleteFunc(ignored, func(name string) bool { return used[filepath.Join(dir, name)] }), nil
}

// referencedSchemas returns the schema files that the topics need, directly or not.
func referencedSchemas(dir string, topics map[string]seedTopic) map[string]bool {
	used, files := map[string]bool{"": true}, []string(nil)
	for _, topic := range topics {
		files = append(files, topic.keySchema, topic.valueSchema)
	}
	for ; len(files) > 0; files = files[1:] {
		if !used[files[0]] {
			used[files[0]] = true
			for _, reference := range schemaReferences(dir, files[0]) {
				files = append(files, reference.file)
			}
		}
	}
	return used
}

// readSeedFlags reads a TOPIC.flags file, which holds one flag per line. Everything after the flag's name is its value,
// so quotes are optional.
func readSeedFlags(path string) (flags []string, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	flag := regexp.MustCompile(`^(--?\w[\w-]*)(?:(?:=|\s+)(.+))?$`)
	for i, line := range strings.Split(string(textfile.Decode(text)), "\n") {
		line = strings.TrimSpace(line)
		switch parts := flag.FindStringSubmatch(line); {
		case line == "" || line[0] == '#':
		case !textfile.Valid([]byte(line)):
			return nil, fmt.Errorf("%s: line %d is %w", path, i+1, textfile.ErrNotUTF8)
		case parts == nil || strings.Contains(parts[2], " --"):
			return nil, fmt.Errorf("%s:%d: write one flag on each line, such as --key id", path, i+1)
		case parts[2] == "":
			flags = append(flags, parts[1])
		case settings.InQuotes(parts[2]):
			flags = append(flags, parts[1]+"="+parts[2][1:len(parts[2])-1])
		default:
			flags = append(flags, parts[1]+"="+parts[2])
		}
	}
	return flags, nil
}
