// Typegen writes the documents and constants of the JSON API as TypeScript, so that the console and the broker have one
// description of them: typegen FOLDER FILE. It reads the Go files by their syntax.
package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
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

// translate gives the exported types and text constants of the package in a folder.
func translate(folder string) (string, error) {
	names, err := filepath.Glob(filepath.Join(folder, "*.go"))
	if err != nil {
		return "", err
	}
	w := &writer{}
	w.out.WriteString("// Code generated from admin/view by `go generate ./admin/console`. DO NOT EDIT.\n")
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			return "", err
		}
		for _, declaration := range file.Decls {
			if general, ok := declaration.(*ast.GenDecl); ok {
				w.declaration(general)
			}
		}
		if w.err != nil {
			return "", fmt.Errorf("%s: %w", name, w.err)
		}
	}
	return w.out.String(), nil
}

type writer struct {
	out strings.Builder
	err error
}

func (w *writer) declaration(declaration *ast.GenDecl) {
	for _, spec := range declaration.Specs {
		switch spec := spec.(type) {
		case *ast.TypeSpec:
			if spec.Name.IsExported() {
				fmt.Fprintf(&w.out, "\nexport type %s = %s;\n", spec.Name.Name, w.typeOf(spec.Type))
			}
		case *ast.ValueSpec:
			for i, value := range spec.Values {
				if text, ok := textOf(value); ok && declaration.Tok == token.CONST && spec.Names[i].IsExported() {
					fmt.Fprintf(&w.out, "export const %s = %s;\n", spec.Names[i].Name, text)
				}
			}
		}
	}
}

// textOf gives a constant that is written as one string.
func textOf(value ast.Expr) (string, bool) {
	literal, ok := value.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return "", false
	}
	text, err := strconv.Unquote(literal.Value)
	return strconv.Quote(text), err == nil
}

// typeOf is what encoding/json makes of a type.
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
			return "string" // in base64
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
	var embedded, fields strings.Builder
	for _, field := range structure.Fields.List {
		tag := ""
		if field.Tag != nil {
			tag = reflect.StructTag(strings.Trim(field.Tag.Value, "`")).Get("json")
		}
		name, options, _ := strings.Cut(tag, ",")
		switch {
		case tag == "-", len(field.Names) > 0 && !field.Names[0].IsExported():
			continue
		case name == "" && len(field.Names) == 0:
			embedded.WriteString(w.typeOf(field.Type) + " & ")
			continue
		case name == "":
			w.err = fmt.Errorf("field %s has no JSON name", field.Names[0])
		case strings.Contains(options, "omit"):
			name += "?"
		}
		kind := w.typeOf(field.Type)
		if strings.Contains(options, "string") {
			kind = "string"
		}
		fmt.Fprintf(&fields, "  %s: %s;\n", name, kind)
	}
	return embedded.String() + "{\n" + fields.String() + "}"
}
