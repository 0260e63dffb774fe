package protoschema

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/firnlog/firn/internal/schema/compat"
)

const (
	// maxDepth limits the nesting depth of .proto texts and of descriptors. Message declarations have a separate limit of
	// 31 levels, as in protoc.
	maxDepth = 100
	// maxMembers bounds the declarations in a file, a message or an enum, which the linker searches linearly.
	maxMembers = 10_000
	// maxName limits the length of an identifier, and of a message's name together with its enclosing messages. Every
	// member's full name repeats that name.
	maxName = 1024
	// hiddenMapEntry temporarily replaces the option name map_entry, to hide it from the parser's validation. protoc
	// forbids setting the option explicitly, but registries write it.
	hiddenMapEntry = "map-entry"
)

// parseText parses and validates a file without resolving its names.
func parseText(path, text string) (*fileProto, error) {
	if path == rootFile {
		path = "schema" // the file name in error messages
	}
	// Remove comments first: the lexer takes time quadratic in the number of comments on a line.
	plain, nesting := compat.BlankComments(text)
	if nesting > maxDepth {
		return nil, fmt.Errorf("the schema is nested more than %d levels deep", maxDepth)
	}
	handler := reporter.NewHandler(nil)
	tree, err := parser.Parse(path, bytes.NewReader(plain), handler)
	if err != nil {
		return nil, err
	}
	if tree.Syntax == nil && tree.Edition == nil && len(tree.Decls) == 0 {
		return nil, errors.New("the schema is empty")
	}
	if err := prepare(tree, 0); err != nil {
		return nil, err
	}
	parsed, err := parser.ResultFromAST(tree, true, handler)
	if err != nil {
		return nil, err
	}
	file := parsed.FileDescriptorProto()
	filterOptions(file, func(_ proto.Message, option *rawOption) bool {
		if option.Name[0].GetNamePart() == hiddenMapEntry {
			option.Name[0].NamePart = proto.String("map_entry")
		}
		if option.AggregateValue != nil {
			option.AggregateValue = proto.String(tidy(option.GetAggregateValue()))
		}
		return true
	})
	return file, nil
}

// prepare enforces maxName and maxMembers on a syntax tree, rejects duplicate optional fields, and renames the option
// map_entry to hiddenMapEntry. scopeLength is the total length of the names of the enclosing messages.
func prepare(node ast.Node, scopeLength int) error {
	length := 0
	switch node := node.(type) {
	case *ast.MessageNode:
		scopeLength += len(node.Name.Val)
	case *ast.GroupNode:
		scopeLength += len(node.Name.Val)
	case ast.IdentValueNode:
		length = len(node.AsIdentifier())
	case *ast.OptionNode:
		part := node.Name.Parts[0]
		if name, ok := part.Name.(*ast.IdentNode); ok && name.Val == "map_entry" && !part.IsExtension() {
			name.Val = hiddenMapEntry
		}
	}
	parent, ok := node.(ast.CompositeNode)
	switch {
	case max(length, scopeLength) > maxName:
		return fmt.Errorf("a name has more than %d bytes", maxName)
	case !ok:
		return nil
	case len(parent.Children()) > maxMembers+4: // the 4 allows for a keyword, a name and two braces
		return fmt.Errorf("a file, message, enum or list has more than %d members", maxMembers)
	}
	for _, child := range parent.Children() {
		if err := prepare(child, scopeLength); err != nil {
			return err
		}
	}
	return checkOptionalNames(parent.Children())
}

// checkOptionalNames rejects optional fields with duplicate names early. Otherwise the parser would take cubic time to
// find a unique name for each field's synthetic oneof.
func checkOptionalNames(members []ast.Node) error {
	seen := map[string]bool{}
	for _, member := range members {
		field, ok := member.(*ast.FieldNode)
		if !ok || !field.Label.IsPresent() || field.Label.Val != "optional" {
			continue
		}
		name := field.Name.Val
		if seen[name] {
			return fmt.Errorf("the field %q is already defined: rename or remove one", name)
		}
		seen[name] = true
	}
	return nil
}

// tidy removes the spaces that the parser puts around punctuation in a message literal.
func tidy(literal string) string {
	var out strings.Builder
	for previous := "["; literal != ""; {
		end := strings.IndexByte(literal, ' ')
		if quote := literal[0]; quote == '"' || quote == '\'' {
			for end = 1; end < len(literal) && literal[end] != quote; end++ {
				if literal[end] == '\\' {
					end++
				}
			}
			end++
		}
		if end < 0 || end > len(literal) {
			end = len(literal)
		}
		token := literal[:end]
		if !slices.Contains([]string{"[", ".", "/", "-"}, previous) &&
			!slices.Contains([]string{"]", ".", "/", ":", ",", ";"}, token) {
			out.WriteByte(' ')
		}
		out.WriteString(token)
		previous, literal = token, strings.TrimLeft(literal[end:], " ")
	}
	return out.String()
}

// eachOptions visits the options of an element and of all elements inside it.
func eachOptions(element proto.Message, visit func(owner proto.Message, options protoreflect.Message)) {
	element.ProtoReflect().Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		if field.Name() == "options" {
			visit(element, value.Message())
		} else if field.IsList() && field.Message() != nil {
			for i := range value.List().Len() {
				eachOptions(value.List().Get(i).Message().Interface(), visit)
			}
		}
		return true
	})
}

// filterOptions removes the uninterpreted options of a file for which keep returns false.
func filterOptions(file *fileProto, keep func(owner proto.Message, option *rawOption) bool) {
	eachOptions(file, func(owner proto.Message, options protoreflect.Message) {
		list := options.Mutable(options.Descriptor().Fields().ByName("uninterpreted_option")).List()
		kept := 0
		for i := range list.Len() {
			if option, ok := list.Get(i).Message().Interface().(*rawOption); ok && keep(owner, option) {
				list.Set(kept, list.Get(i))
				kept++
			}
		}
		list.Truncate(kept)
	})
}
