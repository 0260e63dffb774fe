package protoschema

import (
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// maxImportPaths limits the number of imports visible in one file, directly or through "import public". A file that is
// reachable along several paths counts once per path, because the linker follows every path for every name.
const maxImportPaths = 1000

// compiler compiles a file and its imports. Each import is compiled only once.
type compiler struct {
	texts      map[string]string      // the text of each reference, by import path
	files      map[string]linker.File // compiled imports by path; the value is nil while the file is being compiled
	order      linker.Files
	symbols    *linker.Symbols
	searches   searches
	extensions map[string][]string // the full names of the extensions of each file
}

func (c *compiler) compile(path, text string, strict bool) (*Schema, error) {
	if data, ok := descriptorBytes(text); ok {
		var err error
		if text, err = c.descriptorText(path, data); err != nil {
			return nil, err
		}
	}
	return c.link(path, text, strict, c.symbols)
}

// descriptorText converts a serialized FileDescriptorProto to .proto text. A descriptor with custom options is linked
// first and then decoded again, because decoding the options requires their extension types.
func (c *compiler) descriptorText(path string, data []byte) (string, error) {
	file := new(fileProto)
	read := proto.UnmarshalOptions{RecursionLimit: maxDepth, Resolver: new(protoregistry.Types)}
	if err := read.Unmarshal(data, file); err != nil {
		return "", fmt.Errorf("the schema is neither a .proto file nor a base64 FileDescriptorProto: %w", err)
	}
	custom := false
	eachOptions(file, func(_ proto.Message, set protoreflect.Message) { custom = custom || len(set.GetUnknown()) > 0 })
	if custom {
		plain, err := c.link(path, (&printer{entries: true}).file(file, file), false, nil)
		if err != nil {
			return "", err
		}
		read.Resolver = extensionsOf(plain.files)
		if err := read.Unmarshal(data, file); err != nil {
			return "", fmt.Errorf("read the options of the descriptor: %w", err)
		}
	}
	file.MessageType = keepGroupIndexes(file.MessageType, file.Extension)
	return (&printer{entries: true}).file(file, file), nil
}

// extensionsOf indexes the extensions of files, which the linker's resolver would search linearly.
func extensionsOf(files linker.Files) *protoregistry.Types {
	types := new(protoregistry.Types)
	for _, file := range files {
		_ = walk.Descriptors(file, func(element protoreflect.Descriptor) error {
			if extension, ok := element.(protoreflect.ExtensionTypeDescriptor); ok {
				_ = types.RegisterExtension(extension.Type()) // the linker has rejected conflicts
			}
			return nil
		})
	}
	return types
}

func (c *compiler) link(path, text string, strict bool, symbols *linker.Symbols) (*Schema, error) {
	source, err := parseText(path, text)
	if err != nil {
		return nil, err
	}
	s := &Schema{source: source, unknown: map[proto.Message][]*rawOption{}, declared: map[protoreflect.FullName]int{}}
	file := proto.CloneOf(source)
	file.Name = &path
	s.arrange(file)
	imports, missing, err := c.resolveImports(file)
	if err != nil {
		return nil, err
	}
	known, err := c.visibleExtensions(file, imports)
	if err != nil {
		return nil, err
	}
	setAside := func(owner proto.Message, option *rawOption) bool {
		s.unknown[owner] = append(s.unknown[owner], option)
		return false
	}
	filterOptions(file, func(owner proto.Message, option *rawOption) bool {
		undeclared := slices.ContainsFunc(option.Name, func(part *descriptorpb.UninterpretedOption_NamePart) bool {
			return part.GetIsExtension() && !known[part.GetNamePart()]
		})
		return optionName(option) != "map_entry" && (!undeclared || setAside(owner, option))
	})
	if s.linked, err = linkMapsLast(file, imports, symbols); err != nil {
		return nil, linkError(err, missing)
	}
	if err := c.searches.chargeOptions(s.linked); err != nil {
		return nil, err
	}
	if strict {
		_, err = options.InterpretOptions(s.linked, reporter.NewHandler(nil))
	} else {
		_, err = options.InterpretOptionsLenient(s.linked)
	}
	if err != nil {
		return nil, linkError(err, nil)
	}
	filterOptions(file, setAside)
	s.files = append(linker.Files{s.linked}, c.order...)
	return s, nil
}

// linkMapsLast links a file, avoiding the linker's quadratic-time validation of maps. It clears the map_entry options
// before linking, and then validates the map fields and restores the options itself.
func linkMapsLast(file *fileProto, imports linker.Files, symbols *linker.Symbols) (linker.Result, error) {
	entries := map[string]*messageProto{}
	_ = walk.DescriptorProtos(file, func(name protoreflect.FullName, element proto.Message) error {
		if message, ok := element.(*messageProto); ok && message.GetOptions().GetMapEntry() {
			entries["."+string(name)], message.Options.MapEntry = message, nil
		}
		return nil
	})
	linked, err := linker.Link(parser.ResultWithoutAST(file), imports, symbols, reporter.NewHandler(nil))
	if err != nil {
		return nil, err
	}
	return linked, walk.DescriptorProtos(file, func(name protoreflect.FullName, element proto.Message) error {
		field, _ := element.(*fieldProto)
		if entry := entries[field.GetTypeName()]; entry != nil {
			inside := field.GetTypeName() == "."+string(name.Parent())+"."+entry.GetName()
			if !inside || !mayBeMap(field) || entry.Options.GetMapEntry() {
				return fmt.Errorf("field %s cannot have the type %s, which is the entry of a map", name, entry.GetName())
			}
			entry.Options.MapEntry = proto.Bool(true)
		}
		return nil
	})
}

func linkError(err error, missing []string) error {
	advice := ""
	if len(missing) > 0 {
		advice = "; add a reference for the import of " + strings.Join(missing, ", ")
	}
	return fmt.Errorf("%s%s", strings.TrimPrefix(err.Error(), rootFile+": "), advice)
}

// importsOf returns the imports of a file, plus confluent/meta.proto if the file uses Confluent's options without
// importing it, which registries allow.
func importsOf(file *fileProto) []string {
	paths := file.Dependency
	usesMeta := false
	filterOptions(file, func(_ proto.Message, option *rawOption) bool {
		name := optionName(option)
		usesMeta = usesMeta || strings.HasPrefix(name, "(confluent.") && strings.Contains(name, "_meta)")
		return true
	})
	if usesMeta && !slices.ContainsFunc(paths, func(path string) bool { return strings.HasSuffix(path, metaFile) }) {
		paths = append(paths, metaFile)
	}
	return paths
}

// resolveImports compiles the imports of a file. An import that cannot be found is removed from the file and returned
// in missing. That is not an error, because most such imports only declare options.
func (c *compiler) resolveImports(file *fileProto) (imports linker.Files, missing []string, err error) {
	paths, public := importsOf(file), file.PublicDependency
	file.Dependency, file.PublicDependency, file.WeakDependency = nil, nil, nil
	for i, path := range paths {
		imported, err := c.load(path)
		if err != nil {
			return nil, nil, fmt.Errorf("import %.200s: %w", path, err)
		} else if imported == nil {
			missing = append(missing, path)
			continue
		}
		if slices.Contains(public, int32(i)) {
			file.PublicDependency = append(file.PublicDependency, int32(len(imports)))
		}
		file.Dependency, imports = append(file.Dependency, path), append(imports, imported)
	}
	return imports, missing, nil
}

// load returns an imported file, or nil if it is neither referenced nor built in.
func (c *compiler) load(path string) (linker.File, error) {
	file, started := c.files[path]
	if file != nil {
		return file, nil
	} else if started || path == rootFile {
		return nil, fmt.Errorf("%.200s imports itself", path)
	}
	text, referenced := c.texts[path]
	if !referenced {
		text = builtIn(path)
	}
	wellKnown := protocompile.WithStandardImports(protocompile.CompositeResolver{})
	if standard, err := wellKnown.FindFileByPath(path); err == nil {
		if file, err = linker.NewFileRecursive(standard.Desc); err != nil {
			return nil, err
		}
	} else if text == "" {
		return nil, nil
	} else {
		c.files[path] = nil
		s, err := c.compile(path, text, false)
		if err != nil {
			return nil, err
		}
		file = s.linked
	}
	c.files[path], c.order = file, append(c.order, file)
	return file, nil
}

// visibleExtensions returns the set of names by which the file's options can refer to its own and imported extensions:
// each full name and its dot-separated suffixes. It fails if the imports would make linking too costly.
func (c *compiler) visibleExtensions(file *fileProto, imports linker.Files) (map[string]bool, error) {
	var own []string
	_ = walk.DescriptorProtos(file, func(name protoreflect.FullName, element proto.Message) error {
		if field, ok := element.(*fieldProto); ok && field.Extendee != nil {
			own = append(own, "."+string(name))
		}
		return nil
	})
	c.extensions[file.GetName()] = own
	paths := map[string]bool{file.GetName(): true}
	visible := slices.Clone(imports)
	for i := 0; i < len(visible); i++ {
		if len(visible) > maxImportPaths {
			return nil, fmt.Errorf("the file has more than %d imports, including those through import public", maxImportPaths)
		}
		paths[visible[i].Path()] = true
		for j := range visible[i].Imports().Len() {
			if next := visible[i].Imports().Get(j); next.IsPublic {
				visible = append(visible, visible[i].FindImportByPath(next.Path()))
			}
		}
	}
	known := map[string]bool{}
	for path := range paths {
		for _, name := range c.extensions[path] {
			for more := true; more; _, name, more = strings.Cut(name, ".") {
				known[name] = true
			}
		}
	}
	return known, c.searches.chargeNames(file, len(visible))
}
