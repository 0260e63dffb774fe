package produce

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/schema"
)

// SchemaFlags name the schemas with which a command encodes keys and values.
type SchemaFlags struct {
	keys, values encodedField
	inHeader     bool
	registry     *cli.RegistryFlag

	session *cli.Session
	source  *schema.Client // the schema registry client; nil until it is needed
}

// encodedField holds the schema flags for either keys or values.
type encodedField struct {
	name, header     string
	version, message string
	encoder          *schema.Encoder // encoder for --schema or --key-schema; nil if that flag is not set
}

// Add adds the flags to a command, with --registry.
func (e *SchemaFlags) Add(cmd *cobra.Command) {
	e.keys = encodedField{name: "key", header: schema.KeyHeader}
	e.values = encodedField{name: "value", header: schema.ValueHeader}
	flags := cmd.Flags()
	flags.StringVar(&e.values.version, "schema", "", "encode JSON values with the schema `SUBJECT[:VERSION]`")
	flags.StringVar(&e.keys.version, "key-schema", "", "encode JSON keys with the schema `SUBJECT[:VERSION]`")
	flags.StringVar(&e.values.message, "message", "", "Protobuf message `NAME` for --schema (default the first)")
	flags.StringVar(&e.keys.message, "key-message", "", "Protobuf message `NAME` for --key-schema (default the first)")
	flags.BoolVar(&e.inHeader, "schema-in-header", false,
		"put the schema's GUID into a record header, instead of its id before the data")
	e.registry = cli.AddRegistryFlag(cmd)
}

// Check validates the schema flags. It rejects combinations that would silently leave records unencoded, such as
// --message without --schema.
func (e *SchemaFlags) Check(given func(flag string) bool) error {
	for _, field := range []struct{ prefix, version string }{{"", e.values.version}, {"key-", e.keys.version}} {
		flag := field.prefix + "schema"
		if _, _, err := schema.ParseVersion(field.version); err != nil && given(flag) {
			return fmt.Errorf("--%s: %w", flag, err)
		}
		if given(field.prefix+"message") && !given(flag) {
			return fmt.Errorf("--%smessage requires --%s", field.prefix, flag)
		}
	}
	if e.inHeader && !given("schema") && !given("key-schema") {
		return errors.New("--schema-in-header requires --schema or --key-schema")
	}
	return nil
}

// Load returns the encoders for --key-schema and --schema, or nil for a flag that is not set.
func (e *SchemaFlags) Load(session *cli.Session) (keys, values *schema.Encoder, err error) {
	e.session = session
	for _, field := range []*encodedField{&e.keys, &e.values} {
		if field.version == "" {
			continue
		}
		if field.encoder, err = e.forVersion(field); err != nil {
			return nil, nil, fmt.Errorf("schema %s: %w", field.version, err)
		}
	}
	return e.keys.encoder, e.values.encoder, nil
}

// Loaded returns the arguments that select the same schemas as Load has, even after their subjects gain versions.
func (e *SchemaFlags) Loaded() (words []string) {
	for _, flag := range [][2]string{
		{"--schema", e.values.version}, {"--message", e.values.message},
		{"--key-schema", e.keys.version}, {"--key-message", e.keys.message},
	} {
		if flag[1] != "" {
			words = append(words, flag[:]...)
		}
	}
	if e.inHeader {
		words = append(words, "--schema-in-header")
	}
	return words
}

func (e *SchemaFlags) connect() (err error) {
	if e.source == nil {
		e.source, err = e.registry.Open(e.session.Ctx, e.session)
	}
	return err
}

func (e *SchemaFlags) forVersion(field *encodedField) (*schema.Encoder, error) {
	if err := e.connect(); err != nil {
		return nil, err
	}
	subject, version, _ := schema.ParseVersion(field.version) // Check has already validated it
	stored, err := e.source.Version(e.session.Ctx, subject, version)
	if errors.Is(err, schema.ErrNotFound) {
		return nil, fmt.Errorf("%w: see `firn schema list`, or register it with `firn schema add`", schema.ErrNotFound)
	}
	if err != nil {
		return nil, err
	}
	field.version = fmt.Sprintf("%s:%d", subject, stored.Version)
	id := schema.ID{Number: stored.ID}
	if e.inHeader {
		if id, err = schema.ParseID(stored.GUID); err != nil {
			return nil, errors.New("the registry returns no GUID: remove --schema-in-header")
		}
	}
	return e.load(id, stored, field.message)
}

func (e *SchemaFlags) load(id schema.ID, stored schema.Stored, message string) (*schema.Encoder, error) {
	parsed, err := schema.Load(e.session.Ctx, e.source, stored)
	if err != nil {
		return nil, err
	}
	return schema.NewEncoder(id, parsed, message)
}
