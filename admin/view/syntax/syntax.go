package syntax

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
)

// Declaration is an exported type or string constant.
type Declaration struct {
	Name  string
	Type  ast.Expr // nil for a constant
	Doc   string   // a type's doc comment, as one line
	Value string   // a constant's value
}

// Field is a field of a struct, as encoding/json treats it.
type Field struct {
	Name     string // the JSON name; empty for an embedded struct
	Type     ast.Expr
	Doc      string // the field's comment, as one line
	Optional bool   // true if the field is omitted when empty
	Quoted   bool   // true if the field is encoded as a JSON string
}

// Read returns the exported types and string literal constants of the package in directory, in source order. It ignores
// test files.
func Read(directory string) ([]Declaration, error) {
	names, err := filepath.Glob(filepath.Join(directory, "*.go"))
	if err != nil {
		return nil, err
	}
	var all []Declaration
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution|parser.ParseComments)
		if err != nil {
			return nil, err
		}
		for _, declaration := range file.Decls {
			if general, ok := declaration.(*ast.GenDecl); ok {
				all = append(all, exported(general)...)
			}
		}
	}
	return all, nil
}

func exported(declaration *ast.GenDecl) (found []Declaration) {
	for _, spec := range declaration.Specs {
		switch spec := spec.(type) {
		case *ast.TypeSpec:
			if spec.Name.IsExported() {
				doc := oneLine(cmp.Or(spec.Doc, declaration.Doc))
				found = append(found, Declaration{Name: spec.Name.Name, Type: spec.Type, Doc: doc})
			}
		case *ast.ValueSpec:
			for i, value := range spec.Values {
				if text, ok := textOf(value); ok && declaration.Tok == token.CONST && spec.Names[i].IsExported() {
					found = append(found, Declaration{Name: spec.Names[i].Name, Value: text})
				}
			}
		}
	}
	return found
}

// textOf returns the value of a string literal.
func textOf(value ast.Expr) (string, bool) {
	literal, ok := value.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return "", false
	}
	text, err := strconv.Unquote(literal.Value)
	return text, err == nil
}

func oneLine(comment *ast.CommentGroup) string {
	return strings.Join(strings.Fields(comment.Text()), " ")
}

// Fields returns the fields of a struct that appear in JSON. Each must be embedded or have a name in its tag.
func Fields(structure *ast.StructType) ([]Field, error) {
	var fields []Field
	for _, field := range structure.Fields.List {
		tag := ""
		if field.Tag != nil {
			tag = reflect.StructTag(strings.Trim(field.Tag.Value, "`")).Get("json")
		}
		name, options, _ := strings.Cut(tag, ",")
		switch {
		case tag == "-", len(field.Names) > 0 && !field.Names[0].IsExported():
			continue
		case name == "" && len(field.Names) > 0:
			return nil, fmt.Errorf("field %s has no JSON name", field.Names[0])
		}
		fields = append(fields, Field{
			Name: name, Type: field.Type, Doc: oneLine(cmp.Or(field.Doc, field.Comment)),
			Optional: strings.Contains(options, "omit"), Quoted: strings.Contains(options, "string"),
		})
	}
	return fields, nil
}
