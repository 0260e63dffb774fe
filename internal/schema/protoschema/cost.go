package protoschema

import (
	"errors"
	"strings"

	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// maxSearchSteps bounds the compiler's linear searches for a schema and its references to about a second.
const maxSearchSteps = 20_000_000

// searches estimates in advance the compiler's work that grows faster than the text, so that a costly schema can be
// rejected.
type searches struct {
	steps int
	// widest is the largest number of fields or enum values in any type that a custom option can contain. seen holds the
	// message types visited so far.
	widest int
	seen   map[protoreflect.FullName]bool
}

// chargeNames adds the estimated cost of linking file, and fails if the total exceeds maxSearchSteps. The linker looks
// up each name under each prefix of the package, in the file itself and in each of its visible imports.
func (s *searches) chargeNames(file *fileProto, visible int) error {
	names := optionValues(file)
	_ = walk.DescriptorProtos(file, func(_ protoreflect.FullName, element proto.Message) error {
		if field, ok := element.(*fieldProto); !ok || field.TypeName != nil || field.Extendee != nil {
			names++
		}
		return nil
	})
	if s.steps += names * (1 + visible) * (1 + strings.Count(file.GetPackage(), ".")); s.steps > maxSearchSteps {
		return errors.New("the schema has too many type names for so many imports; remove imports or split it")
	}
	return nil
}

// chargeOptions adds the estimated cost of interpreting the file's options, and fails if the total exceeds
// maxSearchSteps. For each option value, the compiler scans the members of its type.
func (s *searches) chargeOptions(file linker.Result) error {
	_ = walk.Descriptors(file, func(element protoreflect.Descriptor) error {
		if field, ok := element.(protoreflect.FieldDescriptor); ok && field.IsExtension() {
			s.reach(field)
		}
		return nil
	})
	if s.steps += s.widest * optionValues(file.FileDescriptorProto()); s.steps > maxSearchSteps {
		return errors.New("the schema has too many options for the size of their types; remove some")
	}
	return nil
}

func (s *searches) reach(field protoreflect.FieldDescriptor) {
	if enum := field.Enum(); enum != nil {
		s.widest = max(s.widest, enum.Values().Len())
	}
	message := field.Message()
	if message == nil || s.seen[message.FullName()] {
		return
	}
	s.seen[message.FullName()], s.widest = true, max(s.widest, message.Fields().Len())
	if message.FullName() == "google.protobuf.Any" {
		s.widest = max(s.widest, maxMembers)
	}
	for inner := range all(message.Fields()) {
		s.reach(inner)
	}
}

// optionValues returns an upper bound on the number of values in the uninterpreted options of a file.
func optionValues(file *fileProto) (count int) {
	filterOptions(file, func(_ proto.Message, option *rawOption) bool {
		count += len(option.Name)
		for _, mark := range []string{":", ",", "{", "<"} {
			count += strings.Count(option.GetAggregateValue(), mark)
		}
		return true
	})
	return count
}
