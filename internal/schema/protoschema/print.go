package protoschema

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

// printer prints a linked or unlinked file descriptor as .proto text. It must tolerate an invalid descriptor, which is
// only rejected when the printed text is parsed.
type printer struct {
	sorted bool
	// entries is true to print map entries as explicit messages instead of map fields. This preserves the message indexes
	// of a client that registers a descriptor, because such a client counts the entries.
	entries bool
	unknown map[proto.Message][]*rawOption

	syntax string
	out    []byte
	depth  int
	gap    bool // whether a blank line precedes the next line
}

// implied holds, by name, the messages of a scope that are printed inline as part of a map or group field.
type implied map[string]*messageProto

func (p *printer) line(format string, args ...any) {
	if p.gap && len(p.out) > 0 && p.out[len(p.out)-2] != '{' {
		p.out = append(p.out, '\n')
	}
	p.gap = false
	p.out = append(p.out, strings.Repeat("  ", p.depth)...)
	p.out = append(fmt.Appendf(p.out, format, args...), '\n')
}

func (p *printer) block(head string, body func()) {
	p.line("%s {", head)
	start := len(p.out)
	p.depth++
	body()
	p.depth--
	p.gap = false
	if len(p.out) == start {
		p.out = append(p.out[:start-1], "}\n"...)
	} else {
		p.line("}")
	}
}

// inOrder returns a copy of list sorted by key if p.sorted is set, and otherwise list itself.
func inOrder[T any, K cmp.Ordered](p *printer, list []T, key func(T) K) []T {
	if !p.sorted {
		return list
	}
	return slices.SortedStableFunc(slices.Values(list), func(a, b T) int { return cmp.Compare(key(a), key(b)) })
}

// file returns the .proto text of file. It takes the import statements from source, the descriptor as written, because
// linking can change the imports.
func (p *printer) file(file, source *fileProto) string {
	if p.syntax = cmp.Or(file.GetSyntax(), "proto2"); p.syntax == "editions" {
		p.line("edition = %q;", strings.TrimPrefix(file.GetEdition().String(), "EDITION_"))
	} else {
		p.line("syntax = %q;", p.syntax)
	}
	if file.GetPackage() != "" {
		p.line("package %s;", file.GetPackage())
	}
	p.imports(source)
	p.optionLines(file)
	declared, inline := p.split(file.MessageType, file.Extension)
	p.types(declared, file.EnumType)
	p.extensions(file.Extension, inline)
	p.gap = true
	for _, service := range file.Service {
		p.service(service)
	}
	return string(p.out)
}

func (p *printer) imports(file *fileProto) {
	modifiers := map[int32]string{}
	for _, i := range file.WeakDependency {
		modifiers[i] = "weak "
	}
	for _, i := range file.PublicDependency {
		modifiers[i] = "public "
	}
	var imports []string
	for i, path := range file.Dependency {
		imports = append(imports, modifiers[int32(i)]+quote(path))
	}
	p.gap = true
	for _, text := range inOrder(p, imports, strings.Clone) {
		p.line("import %s;", text)
	}
}

// split divides the messages of a scope into those that are printed as message declarations, and those that are printed
// inline as part of a map or group field.
func (p *printer) split(messages []*messageProto, fields []*fieldProto) (declared []*messageProto, inline implied) {
	groups, entries := groupNames(fields), map[string]bool{}
	for _, field := range fields {
		if mayBeMap(field) && !p.entries {
			entries[shortTypeName(field)] = true
		}
	}
	inline = implied{}
	for _, message := range slices.Backward(messages) {
		isMap := entries[message.GetName()] && message.GetOptions().GetMapEntry()
		// In a linked file, generated map entries come last. An entry that precedes a declared message was therefore
		// explicit, and must be printed as a message to preserve the message indexes.
		if groups[message.GetName()] || isMap && (!p.sorted || len(declared) == 0) {
			inline[message.GetName()] = message
		} else {
			declared = append(declared, message)
		}
	}
	slices.Reverse(declared)
	return declared, inline
}

func (p *printer) types(messages []*messageProto, enums []*descriptorpb.EnumDescriptorProto) {
	p.gap = true
	for _, message := range messages {
		p.block("message "+message.GetName(), func() { p.messageBody(message) })
	}
	for _, enum := range enums {
		p.block("enum "+enum.GetName(), func() { p.enumBody(enum) })
	}
}

func (p *printer) messageBody(message *messageProto) {
	const maxNumber = int32(protowire.MaxValidNumber)
	for _, r := range inOrder(p, message.ReservedRange, (*descriptorpb.DescriptorProto_ReservedRange).GetStart) {
		p.line("reserved %s;", numberRange(r.GetStart(), r.GetEnd()-1, maxNumber))
	}
	p.reservedNames(message.ReservedName)
	p.optionLines(message)
	declared, inline := p.split(message.NestedType, slices.Concat(message.Field, message.Extension))
	// With placeholders, print the nested messages before the fields. A compiler then puts the map entries that it
	// generates last, and the message indexes stay the same.
	if slices.ContainsFunc(declared, isPlaceholder) {
		p.types(declared, nil)
		declared, p.gap = nil, true
	}
	var oneofs []int32
	members := map[int32][]*fieldProto{}
	for _, field := range inOrder(p, message.Field, (*fieldProto).GetNumber) {
		i := field.GetOneofIndex()
		if field.OneofIndex == nil || field.GetProto3Optional() || i < 0 || int(i) >= len(message.OneofDecl) {
			p.field(field, inline)
		} else if members[i] = append(members[i], field); len(members[i]) == 1 {
			oneofs = append(oneofs, i)
		}
	}
	p.gap = true
	for _, i := range oneofs {
		p.block("oneof "+message.OneofDecl[i].GetName(), func() {
			p.optionLines(message.OneofDecl[i])
			for _, field := range members[i] {
				p.field(field, inline)
			}
		})
	}
	p.gap = true
	for _, r := range inOrder(p, message.ExtensionRange, (*descriptorpb.DescriptorProto_ExtensionRange).GetStart) {
		p.line("extensions %s%s;", numberRange(r.GetStart(), r.GetEnd()-1, maxNumber), p.optionList(r))
	}
	p.extensions(message.Extension, inline)
	p.types(declared, message.EnumType)
}

func numberRange(first, last, highest int32) string {
	switch last {
	case first:
		return fmt.Sprint(first)
	case highest:
		return fmt.Sprintf("%d to max", first)
	}
	return fmt.Sprintf("%d to %d", first, last)
}

func (p *printer) reservedNames(names []string) {
	for _, name := range inOrder(p, names, strings.Clone) {
		if p.syntax != "editions" {
			name = quote(name)
		}
		p.line("reserved %s;", name)
	}
}

func (p *printer) field(field *fieldProto, inline implied) {
	label := ""
	switch {
	case isRepeated(field):
		label = "repeated "
	case field.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REQUIRED:
		label = "required "
	case field.GetProto3Optional() || p.syntax == "proto2" && field.OneofIndex == nil:
		label = "optional "
	}
	tail := fmt.Sprintf("= %d%s", field.GetNumber(), p.optionList(field))
	switch message := inline[shortTypeName(field)]; {
	case message != nil && isGroup(field):
		// Print each group body once. Repeating it for several fields could take exponential time.
		delete(inline, message.GetName())
		p.block(label+"group "+message.GetName()+" "+tail, func() { p.messageBody(message) })
	case message.GetOptions().GetMapEntry() && mayBeMap(field) && !p.entries:
		p.line("map<%s, %s> %s %s;", typeName(message.Field[0]), typeName(message.Field[1]), field.GetName(), tail)
	default:
		p.line("%s%s %s %s;", label, typeName(field), field.GetName(), tail)
	}
}

func typeName(field *fieldProto) string {
	return cmp.Or(field.GetTypeName(), strings.ToLower(strings.TrimPrefix(field.GetType().String(), "TYPE_")))
}

func (p *printer) extensions(fields []*fieldProto, inline implied) {
	p.gap = true
	fields = inOrder(p, inOrder(p, fields, (*fieldProto).GetNumber), (*fieldProto).GetExtendee)
	for len(fields) > 0 {
		extendee := fields[0].GetExtendee()
		p.block("extend "+extendee, func() {
			for ; len(fields) > 0 && fields[0].GetExtendee() == extendee; fields = fields[1:] {
				p.field(fields[0], inline)
			}
		})
	}
}

func (p *printer) enumBody(enum *descriptorpb.EnumDescriptorProto) {
	for _, r := range inOrder(p, enum.ReservedRange, (*descriptorpb.EnumDescriptorProto_EnumReservedRange).GetStart) {
		p.line("reserved %s;", numberRange(r.GetStart(), r.GetEnd(), math.MaxInt32))
	}
	p.reservedNames(enum.ReservedName)
	p.optionLines(enum)
	p.gap = false
	first := min(1, len(enum.Value)) // the first value is the default, so it is not sorted
	rest := inOrder(p, enum.Value[first:], (*descriptorpb.EnumValueDescriptorProto).GetNumber)
	for _, value := range slices.Concat(enum.Value[:first], rest) {
		p.line("%s = %d%s;", value.GetName(), value.GetNumber(), p.optionList(value))
	}
}

func (p *printer) service(service *descriptorpb.ServiceDescriptorProto) {
	stream := map[bool]string{true: "stream "}
	p.block("service "+service.GetName(), func() {
		p.optionLines(service)
		for _, m := range service.Method {
			head := fmt.Sprintf("rpc %s (%s%s) returns (%s%s)", m.GetName(),
				stream[m.GetClientStreaming()], m.GetInputType(), stream[m.GetServerStreaming()], m.GetOutputType())
			if len(p.options(m)) == 0 {
				p.line("%s;", head)
			} else {
				p.block(head, func() { p.optionLines(m) })
			}
		}
	})
}
