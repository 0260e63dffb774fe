// Typegen translates the Go types and constants of the JSON API to TypeScript, so that the console and the broker share
// one definition. Usage: typegen DIRECTORY FILE.
package main

import (
	"errors"
	"fmt"
	"go/ast"
	"os"
	"strings"

	"github.com/firnlog/firn/admin/view/syntax"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "typegen:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 2 {
		return errors.New("expected two arguments: the directory of a Go package and the output file")
	}
	text, err := translate(args[0])
	if err != nil {
		return err
	}
	return os.WriteFile(args[1], []byte(text), 0o644) //nolint:gosec // whoever runs it names the file
}

// translate returns TypeScript declarations for the exported types and string constants of the Go package in directory.
func translate(directory string) (string, error) {
	declarations, err := syntax.Read(directory)
	if err != nil {
		return "", err
	}
	w := &writer{}
	var out strings.Builder
	out.WriteString("// Code generated from admin/view by `go generate ./admin/console`. DO NOT EDIT.\n")
	for _, d := range declarations {
		if d.Type == nil {
			fmt.Fprintf(&out, "export const %s = %q;\n", d.Name, d.Value)
			continue
		}
		fmt.Fprintf(&out, "\nexport type %s = %s;\n", d.Name, w.typeOf(d.Type))
		if w.err != nil {
			return "", fmt.Errorf("%s: %w", d.Name, w.err)
		}
	}
	return out.String(), nil
}

// writer translates Go types to TypeScript, and records the last error.
type writer struct {
	err error
}

// typeOf returns the TypeScript type for the JSON encoding of a Go type.
func (w *writer) typeOf(expression ast.Expr) string {
	switch e := expression.(type) {
	case *ast.Ident:
		switch name := strings.TrimRight(e.Name, "0123456789"); {
		case e.IsExported(), name == "string":
			return e.Name
		case name == "bool":
			return "boolean"
		case name == "any":
			return "unknown"
		case name == "int", name == "uint", name == "float":
			return "number"
		}
	case *ast.StarExpr:
		return "(" + w.typeOf(e.X) + " | null)"
	case *ast.ArrayType:
		if element, ok := e.Elt.(*ast.Ident); ok && element.Name == "byte" {
			return "string" // JSON encodes []byte in base64
		}
		return w.typeOf(e.Elt) + "[]"
	case *ast.MapType:
		return "Record<string, " + w.typeOf(e.Value) + ">"
	case *ast.StructType:
		return w.object(e)
	case *ast.SelectorExpr:
		if known, ok := map[string]string{"Time": "string", "RawMessage": "unknown"}[e.Sel.Name]; ok {
			return known
		}
	}
	w.err = fmt.Errorf("no TypeScript type for %v: add one to admin/console/typegen", expression)
	return ""
}

func (w *writer) object(structure *ast.StructType) string {
	all, err := syntax.Fields(structure)
	if err != nil {
		w.err = err
	}
	var embedded, fields strings.Builder
	for _, field := range all {
		name, kind := field.Name, w.typeOf(field.Type)
		if name == "" {
			embedded.WriteString(kind + " & ")
			continue
		}
		if field.Optional {
			name += "?"
		}
		if field.Quoted {
			kind = "string"
		}
		fmt.Fprintf(&fields, "  %s: %s;\n", name, kind)
	}
	return embedded.String() + "{\n" + fields.String() + "}"
}
