package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/internal/query/records"
)

// The common values of --format. Commands that print records support more (see internal/query/records).
const (
	FormatText = records.FormatText
	FormatJSON = records.FormatJSON
	FormatHelp = "help" // prints the schema of the JSON output
)

// result is the constraint for a command's printable result. WriteText prints the text form, and the json tags of T
// define the JSON form.
type result[T any] interface {
	*T
	WriteText(w io.Writer) error
}

// PrintResult sets up cmd to call the function do, and to print its result in the format that --format selects. A
// non-nil result is printed even with an error, because part of the work may have succeeded. As an exception, text
// output is omitted if the error comes from Failures for a single item.
func PrintResult[T any, R result[T]](cmd *cobra.Command, do func(*cobra.Command, []string) (R, error)) *cobra.Command {
	cmd.RunE = printer[T](addFormatFlag(cmd), do)
	return cmd
}

// PrintConnected is like PrintResult, for a command that starts by connecting to the brokers.
func PrintConnected[T any, R result[T]](cmd *cobra.Command, brokers *BrokerFlag, do func(*Session, []string) (R, error),
) *cobra.Command {
	return PrintResult[T](cmd, func(cmd *cobra.Command, args []string) (R, error) {
		client, err := brokers.Connect(cmd.Context())
		if err != nil {
			return nil, err
		}
		defer client.Close()
		return do(client, args)
	})
}

// PrintEither is like PrintResult, but for a command with two result types. It calls other if isOther returns true, and
// otherwise usual.
func PrintEither[T, U any, R result[T], S result[U]](cmd *cobra.Command, isOther func(args []string) bool,
	usual func(*cobra.Command, []string) (R, error), other func(*cobra.Command, []string) (S, error),
) *cobra.Command {
	format := addFormatFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if isOther(args) {
			return printer[U](format, other)(cmd, args)
		}
		return printer[T](format, usual)(cmd, args)
	}
	return cmd
}

func addFormatFlag(cmd *cobra.Command) *string {
	format := cmd.Flags().StringP("format", "f", FormatText,
		"output format: text or json; help lists the JSON fields")
	checkArgs := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if *format == FormatHelp || checkArgs == nil {
			return nil
		}
		return checkArgs(cmd, args)
	}
	CompleteFormat(cmd, FormatText, FormatJSON, FormatHelp)
	return format
}

func printer[T any, R result[T]](format *string, do func(*cobra.Command, []string) (R, error),
) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		out := cmd.OutOrStdout()
		if err := CheckFormat(cmd, *format, FormatText, FormatJSON, FormatHelp); err != nil {
			return err
		}
		if *format == FormatHelp {
			return WriteSchema[T](out)
		}
		value, err := do(cmd, args)
		if value == nil {
			return err
		}
		out = cmd.OutOrStdout() // a command that has written a file to stdout moves its result to stderr
		if *format == FormatJSON {
			return errors.Join(err, WriteJSON(out, value))
		}
		if errors.As(err, new(soleError)) {
			return err // a table would only repeat the error
		}
		var text strings.Builder
		err = errors.Join(err, value.WriteText(&text))
		_, writeErr := io.WriteString(out, PrintableLines(text.String()))
		return errors.Join(err, writeErr)
	}
}

// CheckFormat returns a usage error unless format is in known.
func CheckFormat(cmd *cobra.Command, format string, known ...string) error {
	if slices.Contains(known, format) {
		return nil
	}
	return UsageError(cmd, fmt.Errorf("unknown format %q: use one of %s", format, strings.Join(known, ", ")))
}

// CompleteFormat registers shell completion for --format.
func CompleteFormat(cmd *cobra.Command, formats ...string) { CompleteFlag(cmd, "format", formats...) }

// CompleteFlag registers shell completion for a flag with fixed values.
func CompleteFlag(cmd *cobra.Command, flag string, values ...string) {
	complete := cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)
	if err := cmd.RegisterFlagCompletionFunc(flag, complete); err != nil {
		panic(err) // a programming error: the caller defines the flag
	}
}

// WriteJSON prints a value as indented JSON.
func WriteJSON(w io.Writer, value any) error {
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	return encoder.Encode(value)
}

// WriteSchema prints the structure of T's JSON encoding, with the name and type of each field.
func WriteSchema[T any](w io.Writer) error {
	_, err := fmt.Fprintln(w, SchemaOf(reflect.TypeFor[T](), ""))
	return err
}

// SchemaOf returns a readable description of a type's JSON encoding. Lines after the first are prefixed with indent.
func SchemaOf(t reflect.Type, indent string) string {
	switch t.Kind() {
	case reflect.Pointer:
		return SchemaOf(t.Elem(), indent) + " or null"
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return "base64 text or null"
		}
		return "[" + SchemaOf(t.Elem(), indent) + "]"
	case reflect.Map:
		return "{ " + SchemaOf(t.Key(), indent) + ": " + SchemaOf(t.Elem(), indent) + " }"
	case reflect.Struct:
		var b strings.Builder
		b.WriteString("{\n")
		for _, field := range reflect.VisibleFields(t) {
			tag, tagged := field.Tag.Lookup("json")
			if field.Anonymous || !tagged {
				continue
			}
			name, _, _ := strings.Cut(tag, ",")
			fmt.Fprintf(&b, "%s  %q: %s\n", indent, name, SchemaOf(field.Type, indent+"  "))
		}
		return b.String() + indent + "}"
	case reflect.String:
		return "text"
	case reflect.Bool:
		return "true or false"
	case reflect.Float32, reflect.Float64:
		return "number"
	}
	return "integer"
}

// Table prints a header and rows in aligned columns. It escapes each cell with Printable.
func Table(w io.Writer, header []string, rows [][]string) error {
	tabs := tabwriter.NewWriter(w, 0, 8, 2, ' ', 0)
	for _, row := range append([][]string{header}, rows...) {
		cells := make([]string, len(row))
		for i, cell := range row {
			cells[i] = Printable(cell)
		}
		fmt.Fprintln(tabs, strings.Join(cells, "\t"))
	}
	return tabs.Flush()
}
