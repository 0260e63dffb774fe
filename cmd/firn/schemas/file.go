package schemas

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/internal/textfile"
)

// maxFileBytes limits the size of a schema file. It exceeds the limit of firn's own registry, because other registries
// may accept larger schemas.
const maxFileBytes = 8 << 20

const fileHelp = "" +
	"FILE may be - for standard input. Its type follows from the extension .avsc or .proto, or else from\n" +
	"its content. A reference's NAME is the full name of an Avro type, the path of a Protobuf import, or\n" +
	"the URL in a $ref."

// fileFlags describe the schema file of `add` and `check`.
type fileFlags struct {
	kind       string
	references []string
	normalize  bool
	registry   *cli.RegistryFlag
}

func addFileFlags(cmd *cobra.Command) *fileFlags {
	f := &fileFlags{registry: cli.AddRegistryFlag(cmd)}
	cmd.Flags().StringVar(&f.kind, "type", "", "schema type: avro, protobuf or json (default: detected)")
	cmd.Flags().StringArrayVarP(&f.references, "reference", "r", nil,
		"a registered schema that this one uses, as `NAME=SUBJECT[:VERSION]` (repeatable)")
	cmd.Flags().BoolVar(&f.normalize, "normalize", false, "have the registry normalize the schema first")
	cli.CompleteFlag(cmd, "type", "avro", "protobuf", "json")
	return f
}

// query returns separator followed by "normalize=true" if --normalize is set. Otherwise it returns "", so that the
// registry's own setting applies.
func (f *fileFlags) query(separator string) string {
	if f.normalize {
		return separator + "normalize=true"
	}
	return ""
}

// open reads a schema file and connects to the registry. It checks that each reference exists, and resolves a reference
// without a version to the latest one.
func (f *fileFlags) open(cmd *cobra.Command, file string) (*schema.Client, *schema.Stored, error) {
	candidate, err := f.parse()
	if err != nil {
		return nil, nil, cli.UsageError(cmd, err)
	}
	in, name := cmd.InOrStdin(), "standard input"
	if file != "-" {
		opened, err := os.Open(file)
		if err != nil {
			return nil, nil, err
		}
		defer opened.Close()
		in, name = opened, file
	}
	if candidate.Text, err = readText(in); err == nil {
		candidate.Type, err = typeOf(candidate.Type, file, candidate.Text)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", name, err)
	}
	client, err := f.registry.Open(cmd.Context(), nil)
	if err != nil {
		return nil, nil, err
	}
	for i, reference := range candidate.References {
		stored, err := client.Version(cmd.Context(), reference.Subject, reference.Version)
		if err != nil {
			return nil, nil, fmt.Errorf("reference %s: %w", reference.Name, advise(err))
		}
		candidate.References[i].Version = stored.Version
	}
	return client, candidate, nil
}

func (f *fileFlags) parse() (*schema.Stored, error) {
	candidate := &schema.Stored{Type: strings.ToUpper(f.kind)}
	switch candidate.Type {
	case "", format.Avro, format.Protobuf, format.JSON:
	default:
		return nil, fmt.Errorf("unknown --type %q: use avro, protobuf or json", f.kind)
	}
	for _, text := range f.references {
		name, target, _ := strings.Cut(text, "=")
		subject, number, err := schema.ParseVersion(target)
		if name == "" || err != nil {
			return nil, fmt.Errorf("--reference %q is not NAME=SUBJECT or NAME=SUBJECT:VERSION", text)
		}
		candidate.References = append(candidate.References, schema.Reference{Name: name, Subject: subject, Version: number})
	}
	return candidate, nil
}

// readText reads a schema file and normalizes it to UTF-8 with LF line endings, so that the schema does not depend on
// the editor that saved it.
func readText(in io.Reader) (string, error) {
	data, err := io.ReadAll(io.LimitReader(textfile.NewReader(in), maxFileBytes+1))
	switch {
	case err != nil:
		return "", err
	case len(data) > maxFileBytes:
		return "", fmt.Errorf("it is larger than %d MiB, too large for a schema", maxFileBytes>>20)
	case len(bytes.TrimSpace(data)) == 0:
		return "", errors.New("it is empty")
	case bytes.HasPrefix(data, []byte("Obj\x01")):
		return "", errors.New("it is an Avro data file, not a schema (.avsc)")
	case !textfile.Valid(data):
		return "", textfile.Check(data)
	}
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(data)), nil
}

// typeOf returns given if it is not empty. Otherwise it detects the schema type from the file's extension and content.
func typeOf(given, file, text string) (string, error) {
	switch extension := strings.ToLower(filepath.Ext(file)); {
	case given != "":
		return given, nil
	case extension == ".avsc":
		return format.Avro, nil
	case extension == ".avdl":
		return "", errors.New("a registry does not read Avro IDL: convert it to .avsc with `avro-tools idl2schemata`")
	case extension == ".proto", extension != ".json" && !strings.ContainsAny(strings.TrimSpace(text)[:1], `{["`):
		return format.Protobuf, nil
	}
	var tree any
	if syntax, invalid := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(text), &tree)); invalid {
		return "", fmt.Errorf("invalid JSON in line %d: %w", 1+strings.Count(text[:syntax.Offset], "\n"), syntax)
	}
	switch tree := tree.(type) {
	case string, []any:
		return format.Avro, nil
	case map[string]any:
		return typeOfObject(tree)
	}
	return format.JSON, nil
}

// typeOfObject detects whether a JSON object is an Avro schema or a JSON Schema. It fails if in doubt instead of
// assuming JSON Schema, because almost any object is a valid JSON Schema that accepts all data.
func typeOfObject(object map[string]any) (string, error) {
	switch object["type"] {
	case "record", "enum", "fixed", "map", "int", "long", "float", "double", "bytes":
		return format.Avro, nil
	case "object", "integer", "number":
		return format.JSON, nil
	}
	for _, keyword := range []string{"$schema", "$id", "$ref", "properties", "oneOf", "anyOf", "allOf"} {
		if object[keyword] != nil {
			return format.JSON, nil
		}
	}
	if _, wrapped := object["schema"].(string); wrapped {
		return "", errors.New(`it is a document of the REST API: extract the schema with jq -r .schema`)
	}
	return "", errors.New("it could be Avro or JSON Schema: add --type avro or --type json")
}
