package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/schema/compat"
	"github.com/firnlog/firn/internal/textfile"
)

// registryPatience is how long seeding waits for a registry whose cluster is still starting.
const registryPatience = 30 * time.Second

// cutSchemaExtension returns the name of a schema file without its extension.
func cutSchemaExtension(name string) (base string, isSchema bool) {
	base = regexp.MustCompile(`(?i)\.(avsc|proto|schema\.json)$`).ReplaceAllString(name, "")
	return base, base != name
}

// addSeedSchema gives a file TOPIC-key.EXT or TOPIC-value.EXT to its topic. It reports false for another name.
func addSeedSchema(topics map[string]seedTopic, base, path string) (added bool, err error) {
	name, isKey := strings.CutSuffix(base, "-key")
	if !isKey {
		if name, added = strings.CutSuffix(base, "-value"); !added {
			return false, nil
		}
	}
	topic := topics[name]
	file := &topic.valueSchema
	if isKey {
		file = &topic.keySchema
	}
	if *file != "" {
		return false, fmt.Errorf("%s and %s are both the schema of %s: remove one", *file, path, base)
	}
	*file = path
	topics[name] = topic
	return true, nil
}

// holdsOnlySchemas reports whether a directory has schema files and no others, as one for Protobuf imports does.
func holdsOnlySchemas(dir string) (only bool) {
	// The import reports a directory that cannot be read.
	_ = fs.WalkDir(os.DirFS(dir), ".", func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || strings.HasPrefix(entry.Name(), ".") {
			return err
		}
		if _, only = cutSchemaExtension(entry.Name()); !only {
			return fs.SkipAll
		}
		return nil
	})
	return only
}

// seedRegistry returns the address at which a node reaches its own registry, because the advertised one may be a port
// outside its container. It returns "" where TLS or credentials need the advertised one.
func seedRegistry(cfg *firn.Config, listener string) string {
	host, port, err := net.SplitHostPort(listener)
	if err != nil || cfg.RegistryAdvertised == "" || cfg.UsesTLS() || os.Getenv("FIRN_COMMAND_CONFIG") != "" {
		return ""
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "localhost"
	}
	return net.JoinHostPort(host, port)
}

// registerSchemas registers the schema files of a topic, and returns the flags with which an import uses them.
func (s seeder) registerSchemas(ctx context.Context, name string, files seedTopic) (flags []string, err error) {
	for _, part := range []struct{ file, suffix, flag string }{
		{files.keySchema, "-key", "--key-schema="}, {files.valueSchema, "-value", "--schema="},
	} {
		if part.file == "" {
			continue
		}
		version, err := s.register(ctx, name+part.suffix, part.file, nil)
		if err != nil {
			return nil, err
		}
		flags = append(flags, part.flag+version, "--registry="+s.registry)
	}
	return flags, nil
}

// register registers a file after those that it refers to, and returns it as SUBJECT:VERSION. users are the files that
// wait for it.
func (s seeder) register(ctx context.Context, subject, file string, users []string) (version string, err error) {
	if slices.Contains(users, file) {
		return "", fmt.Errorf("%s refers to itself through %s, which a registry does not allow", file, users[len(users)-1])
	}
	if version = s.registered[file]; version != "" {
		return version, nil
	}
	command := []string{"schema", "add", "-b", s.broker, "--registry=" + s.registry, "-f", "json"}
	if strings.EqualFold(filepath.Ext(file), ".json") {
		command = append(command, "--type", "json")
	}
	for _, reference := range schemaReferences(s.dir, file) {
		// Serializers use the reference's name as its subject too.
		own := reference.name
		if base, _ := cutSchemaExtension(filepath.Base(reference.file)); strings.HasSuffix(base, "-value") ||
			strings.HasSuffix(base, "-key") {
			own = base
		}
		if version, err = s.register(ctx, own, reference.file, append(users, file)); err != nil {
			return "", err
		}
		command = append(command, "--reference", reference.name+"="+version)
	}
	var out bytes.Buffer
	err = retry.Do(ctx, retry.Policy{
		Backoff: retry.Backoff{Min: time.Second / 4, Max: time.Second}, Limit: retry.SinceStart(registryPatience),
		Retriable: func(err error) bool {
			response, responded := errors.AsType[*schema.ResponseError](err)
			return responded && response.Status >= 500
		},
	}, func() error { return runCommand(ctx, s.logger, &out, append(command, "--", subject, file)) })
	var added struct{ Version, ID int }
	if err == nil {
		err = json.Unmarshal(out.Bytes(), &added)
	}
	if err != nil {
		return "", fmt.Errorf("subject %s from %s: %w", subject, filepath.Base(file), err)
	}
	s.logger.Info("registered schema", "subject", subject, "version", added.Version, "id", added.ID)
	s.registered[file] = fmt.Sprintf("%s:%d", subject, added.Version)
	return s.registered[file], nil
}

// schemaReference is a file that a schema refers to by a name.
type schemaReference struct{ name, file string }

// schemaReferences finds the files below dir that a schema file refers to. It leaves all errors to the registration.
func schemaReferences(dir, file string) (found []schemaReference) {
	pattern := `"\$ref"\s*:\s*"([^"#]+)`
	switch strings.ToLower(filepath.Ext(file)) {
	case ".avsc":
		return avroReferences(dir, file)
	case ".proto":
		pattern = `(?m)(?:^|;)\s*import\s*(?:public|weak)?\s*["']([^"']+)`
	}
	for _, match := range regexp.MustCompile(pattern).FindAllSubmatch(readWithoutComments(file), -1) {
		reference := schemaReference{string(match[1]), filepath.Join(dir, string(match[1]))}
		if _, err := os.Stat(reference.file); err == nil && filepath.IsLocal(reference.name) && reference.file != file &&
			!slices.Contains(found, reference) {
			found = append(found, reference)
		}
	}
	return found
}

func readWithoutComments(file string) []byte {
	text, _ := os.ReadFile(file) // the registration reports the error
	plain, _ := compat.BlankComments(strings.ReplaceAll(string(textfile.Decode(text)), "\r", "\n"))
	return plain
}

func avroReferences(dir, file string) (found []schemaReference) {
	own := readAvroNames(file)
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		if other := filepath.Join(dir, entry.Name()); strings.EqualFold(filepath.Ext(other), ".avsc") {
			names := readAvroNames(other)
			if len(names.defined) > 0 && slices.Contains(own.used, names.defined[0]) &&
				!slices.Contains(own.defined, names.defined[0]) {
				found = append(found, schemaReference{names.defined[0], other})
			}
		}
	}
	return found
}

// avroNames has the full names of the types that an Avro schema defines, the outermost first, and of those it uses.
type avroNames struct{ defined, used []string }

func readAvroNames(file string) (names avroNames) {
	var tree any
	if json.Unmarshal(readWithoutComments(file), &tree) == nil {
		names.collect(tree, "")
	}
	return names
}

func (n *avroNames) collect(tree any, namespace string) {
	qualify := func(name string) string {
		if namespace == "" || strings.Contains(name, ".") {
			return name
		}
		return namespace + "." + name
	}
	switch tree := tree.(type) {
	case string:
		n.used = append(n.used, qualify(tree))
	case []any:
		for _, item := range tree {
			n.collect(item, namespace)
		}
	case map[string]any:
		if kind := tree["type"]; kind == "record" || kind == "enum" || kind == "fixed" {
			if own, given := tree["namespace"].(string); given {
				namespace = own
			}
			name := qualify(fmt.Sprint(tree["name"]))
			n.defined, namespace = append(n.defined, name), name[:max(strings.LastIndexByte(name, '.'), 0)]
		}
		for _, key := range []string{"type", "fields", "items", "values"} {
			n.collect(tree[key], namespace)
		}
	}
}
