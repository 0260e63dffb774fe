package config

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/properties"
	"github.com/firnlog/firn/internal/settings"
)

// Sources holds the inputs of Load. Flags override the environment, which overrides the properties file.
type Sources struct {
	// FileName is the path of the properties file, or "" if there is none, and File is its contents. ReadFile sets both.
	FileName string
	File     []byte
	// Environ is the environment, as os.Environ returns it.
	Environ []string
	// Set lists the key=value arguments of --set. The last value of a key wins.
	Set []string
	// DataDir is the argument of --data-dir, which sets firn.data.dir.
	DataDir string
	// MemoryBytes is the memory that the node may use. The default memory limits scale up or down with it. If it is 0, the
	// built-in defaults apply: Load never queries the machine's memory itself.
	MemoryBytes int64
	// Processors is the number of cores that the node may use. The default concurrency of background work scales with it,
	// as far as memory allows. If it is 0, the lowest concurrency applies.
	Processors int
	// AddScram lists the arguments of --add-scram, in the format of kafka-storage.sh. They define SCRAM users to create if
	// the cluster has none.
	AddScram []string

	root string // prepended to the container images' absolute paths; set only by tests
}

// ReadFile loads the named properties file into s.File, and sets s.FileName.
func (s *Sources) ReadFile(name string) error {
	data, err := os.ReadFile(name)
	if err != nil {
		return fmt.Errorf("read the configuration: %w", err)
	}
	s.FileName, s.File = name, data
	return nil
}

// assignment is one value of a setting from one source.
type assignment struct {
	name, value, origin string
	kind                sourceKind
}

// sourceKind identifies the kind of source that an assignment came from, which determines how an unknown setting name
// is handled.
type sourceKind int

const (
	fromFlag sourceKind = iota // an unknown name is an error
	// A file may contain plug-in settings, so of its unknown names only dangerous typos and firn.* names are errors.
	fromFile
	fromEnvironment // contains unrelated variables, so an unknown name is never an error
)

// readSources merges the sources. It validates every name, and the values that are not overridden.
func readSources(sources Sources) (*Settings, error) {
	file, err := parseFile(sources.FileName, sources.File)
	if err != nil {
		return nil, err
	}
	flags, err := parseFlags(sources.Set, sources.DataDir)
	if err != nil {
		return nil, err
	}
	settings := &Settings{values: map[string]settingValue{}, defaults: map[string]string{}}
	var errs []error
	all := slices.Concat(file, parseEnvironment(sources.container().variables), flags)
	for _, a := range all {
		if err := settings.accept(a, all); err != nil {
			errs = append(errs, err)
		}
	}
	errs = append(errs, settings.resolve(sources.Environ), settings.joinNodeID(), settings.judge())
	return settings, settings.Scrubbed(errors.Join(errs...))
}

// parseFile parses a Java properties file. It does not expand ${…} references in values.
func parseFile(name string, data []byte) ([]assignment, error) {
	entries, err := properties.Parse(name, data)
	assignments := make([]assignment, len(entries))
	for i, entry := range entries {
		assignments[i] = assignment{name: entry.Name, value: entry.Value, origin: entry.Origin, kind: fromFile}
	}
	return assignments, err
}

func parseFlags(set []string, dataDir string) ([]assignment, error) {
	var assignments []assignment
	for _, text := range set {
		name, value, found := strings.Cut(text, "=")
		if name = strings.TrimSpace(name); !found || name == "" {
			return nil, fmt.Errorf("--set %q: expected KEY=VALUE", text)
		}
		assignments = append(assignments, assignment{name: name, value: value, origin: "--set"})
	}
	if dataDir != "" {
		assignments = append(assignments, assignment{name: "firn.data.dir", value: dataDir, origin: "--data-dir"})
	}
	return assignments, nil
}

// parseEnvironment reads KAFKA_CFG_…, KAFKA_… and FIRN_…, in rising order of precedence. Each group is sorted, so that
// two variables for one setting resolve deterministically.
func parseEnvironment(variables map[string]string) []assignment {
	var older, kafka, own []assignment
	for _, variable := range slices.Sorted(maps.Keys(variables)) {
		a := assignment{value: variables[variable], origin: variable, kind: fromEnvironment}
		if notForNode(variable) || forScripts(variable, a.value) {
			continue
		} else if rest, ok := strings.CutPrefix(variable, bitnamiPrefix); ok {
			a.name = bitnamiName(rest)
			older = append(older, a)
		} else if rest, ok := strings.CutPrefix(variable, "KAFKA_"); ok {
			a.name = properties.NameOfVariable(rest)
			kafka = append(kafka, a)
		} else if rest, ok := strings.CutPrefix(variable, "FIRN_"); ok {
			a.name = ownName(properties.NameOfVariable(rest))
			own = append(own, a)
		}
	}
	return slices.Concat(older, kafka, own)
}

// SettingVariables returns the names of the variables in an environment that set a known setting.
func SettingVariables(environ []string) (names []string) {
	variables := map[string]string{}
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		variables[name] = value
	}
	for _, a := range parseEnvironment(variables) {
		if _, known := settings.LookupBroker(a.name); known {
			names = append(names, a.origin)
		}
	}
	return names
}

// ownName returns the setting for a name derived from a FIRN_ variable: name itself if it is a known setting that Kafka
// has not removed, and otherwise name with the prefix "firn.".
func ownName(name string) string {
	if setting, ok := settings.LookupBroker(name); ok && setting.Effect != settings.Removed {
		return name
	}
	return settings.Prefix + name
}

// notForNode reports whether an environment variable must not be read as a setting, because it is meant for Java, a
// container image, the object store client or firn's CLI.
func notForNode(variable string) bool {
	switch variable {
	case "FIRN_SSE_C_KEY_FILE": // the object store client reads this variable itself
		return true
	case imageVariable:
		return true
	case "KAFKA_VERSION", "KAFKA_HEAP_OPTS", "KAFKA_OPTS", "KAFKA_JMX_OPTS", "KAFKA_JMX_HOSTNAME", "KAFKA_JMX_PORT",
		"KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_GC_LOG_OPTS", "KAFKA_LOG4J_OPTS", "KAFKA_LOG4J_ROOT_LOGLEVEL",
		"KAFKA_LOG4J_LOGGERS", "KAFKA_TOOLS_LOG4J_LOGLEVEL", "KAFKA_HOME", "KAFKA_DEBUG", "KAFKA_CLUSTER_ID",
		"KAFKA_BROKERS", "FIRN_BROKERS", "FIRN_COMMAND_CONFIG", "FIRN_PROFILE", "FIRN_PROFILE_DIR":
		return true
	}
	return strings.HasPrefix(variable, "FIRN_CLIENT_") && !strings.HasPrefix(variable, "FIRN_CLIENT_QUOTA_")
}
