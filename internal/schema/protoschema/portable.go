package protoschema

import (
	"encoding/base64"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// placeholderSuffix is the name suffix of a placeholder: an empty message that occupies the position of a map entry or
// group message. Serializers count such generated messages in the message indexes of records, but a .proto file cannot
// declare them.
const placeholderSuffix = "_Placeholder"

func isPlaceholder(message *messageProto) bool {
	return strings.HasSuffix(message.GetName(), placeholderSuffix) &&
		len(message.Field)+len(message.NestedType)+len(message.EnumType)+len(message.Extension) == 0
}

// onlyTakesIndex reports whether message is a map entry or a placeholder (see placeholderSuffix). Such a message can
// occupy a message index, but is never the type of a record.
func onlyTakesIndex(message protoreflect.MessageDescriptor) bool {
	return message.IsMapEntry() ||
		strings.HasSuffix(string(message.Name()), placeholderSuffix) && message.Fields().Len()+message.Messages().Len() == 0
}

// moveLast moves the messages named in moves to the end of the list. With keepIndexes, it leaves placeholders behind,
// so that the other messages keep their indexes.
func moveLast(messages []*messageProto, moves map[string]bool, keepIndexes bool) []*messageProto {
	taken, lastKept := map[string]bool{}, -1
	for i, message := range messages {
		taken[message.GetName()] = true
		if !moves[message.GetName()] && !message.GetOptions().GetMapEntry() {
			lastKept = i
		}
	}
	var kept, moved []*messageProto
	for i, message := range messages {
		name := message.GetName()
		if !moves[name] {
			kept = append(kept, message)
			continue
		}
		moved = append(moved, message)
		if keepIndexes && i < lastKept {
			for taken[name] {
				name += placeholderSuffix
			}
			kept = append(kept, &messageProto{Name: &name})
		}
	}
	return append(kept, moved...)
}

// keepGroupIndexes moves the messages of proto2 groups to the end of each scope, and leaves placeholders. A group is
// printed inside its field, which would otherwise change the indexes of later messages.
func keepGroupIndexes(messages []*messageProto, fields []*fieldProto) []*messageProto {
	for _, message := range messages {
		message.NestedType = keepGroupIndexes(message.NestedType, slices.Concat(message.Field, message.Extension))
	}
	return moveLast(messages, groupNames(fields), true)
}

// descriptorBytes decodes a base64 descriptor, and returns false if text is not base64. Valid .proto text cannot be
// mistaken for one, because it always contains a semicolon or a brace.
func descriptorBytes(text string) ([]byte, bool) {
	if strings.ContainsAny(text, ";{") {
		return nil, false
	}
	data, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	return data, err == nil
}

// IsDescriptor reports whether a schema is base64, the form of a serialized FileDescriptorProto, instead of .proto
// text. It does not validate the descriptor.
func IsDescriptor(text string) bool {
	_, is := descriptorBytes(text)
	return is
}

// IsPortable reports, without parsing, whether a schema is free of the forms that registries accept but protoc does
// not. It may return false for a portable schema.
func IsPortable(text string) bool {
	return !strings.Contains(text, "map_entry") && !IsDescriptor(text) &&
		(!strings.Contains(text, "(confluent.") || strings.Contains(text, metaFile))
}

// Portable rewrites a printed schema so that protoc accepts it, without changing its message indexes. Explicit map
// entry messages become map fields, and a missing import for Confluent's options is added. normalized says whether
// printed is in normalized form.
func Portable(printed string, normalized bool) string {
	if IsPortable(printed) {
		return printed
	}
	return rewrite(printed, normalized, func(file *fileProto) {
		implyEntries(file.MessageType, true)
		file.Dependency = importsOf(file)
	})
}

// WithoutEntries rewrites the explicit map entry messages of a printed schema as map fields. Unlike Portable it leaves
// no placeholders, so the entries no longer occupy message indexes.
func WithoutEntries(printed string) string {
	if IsPortable(printed) {
		return printed
	}
	return rewrite(printed, false, func(file *fileProto) { implyEntries(file.MessageType, false) })
}

// WithoutPlaceholders removes the placeholder messages from a normalized result of Portable. A schema then has the same
// text whether it was registered as a .proto file or as a descriptor.
func WithoutPlaceholders(portable string) string {
	if !strings.Contains(portable, placeholderSuffix) {
		return portable
	}
	return rewrite(portable, true, func(file *fileProto) {
		file.MessageType = dropPlaceholders(file.MessageType)
		implyEntries(file.MessageType, false)
	})
}

func dropPlaceholders(messages []*messageProto) []*messageProto {
	for _, message := range messages {
		message.NestedType = dropPlaceholders(message.NestedType)
	}
	return slices.DeleteFunc(messages, isPlaceholder)
}

func rewrite(printed string, sorted bool, change func(*fileProto)) string {
	file, err := parseText(rootFile, printed)
	if err != nil {
		return printed // parsing can fail, because qualifying the names can make the text exceed the parser's limits
	}
	change(file)
	filterOptions(file, func(_ proto.Message, option *rawOption) bool { return optionName(option) != "map_entry" })
	return (&printer{sorted: sorted}).file(file, file)
}

// implyEntries marks the explicitly declared map entry messages nested in messages, so that the printer writes map
// fields instead. If keepIndexes is true, it leaves placeholders that preserve the indexes of the other messages.
func implyEntries(messages []*messageProto, keepIndexes bool) {
	for _, message := range messages {
		nested := message.NestedType
		implyEntries(nested, keepIndexes)
		declared := declaredFirst(nested, slices.Concat(message.Field, message.Extension))
		used, entries := map[string]bool{}, map[string]bool{}
		for _, field := range message.Field {
			if mayBeMap(field) {
				used[shortTypeName(field)] = true
			}
		}
		for _, entry := range nested[:declared] {
			if used[entry.GetName()] {
				markMapEntry(entry)
				entries[entry.GetName()] = entry.GetOptions().GetMapEntry()
			}
		}
		message.NestedType = append(moveLast(nested[:declared], entries, keepIndexes), nested[declared:]...)
	}
}

// Confuses reports whether s could decode a record written with writer as the wrong message type, because the same
// message indexes select differently named messages in the two schemas.
func (s *Schema) Confuses(writer *Schema) (confuses bool) {
	_ = walk.Descriptors(writer.linked, func(element protoreflect.Descriptor) error {
		if message, ok := element.(protoreflect.MessageDescriptor); ok {
			indexes := writer.Indexes(message)
			_, unused := writer.Message(indexes)
			read, err := s.Message(indexes)
			confuses = confuses || unused == nil && err == nil && read.FullName() != message.FullName()
		}
		return nil
	})
	return confuses
}
