package schema

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// protoFiles are the texts of Protobuf files by the names under which they are imported.
type protoFiles map[string]string

// FindFileByPath implements protocompile.Resolver. An unknown import is an empty file: most only declare options, and
// the linker reports a type that is missing.
func (f protoFiles) FindFileByPath(name string) (protocompile.SearchResult, error) {
	text, found := f[name]
	if !found {
		standard, err := protocompile.WithStandardImports(protocompile.CompositeResolver{}).FindFileByPath(name)
		if err == nil {
			return standard, nil
		}
	}
	parsed, err := parseProto(name, text)
	if err != nil {
		return protocompile.SearchResult{}, err
	}
	file := parsed.FileDescriptorProto()
	simplify(file.ProtoReflect())
	return protocompile.SearchResult{Proto: file}, nil
}

// parseProto parses and validates a file. It allows the option map_entry, which protoc forbids and the registry writes.
func parseProto(name, text string) (parser.Result, error) {
	handler := reporter.NewHandler(reporter.NewReporter(func(err reporter.ErrorWithPos) error {
		if strings.Contains(err.Error(), "map_entry option should not be set explicitly") {
			return nil
		}
		return err
	}, nil))
	tree, err := parser.Parse(name, strings.NewReader(text), handler)
	if err != nil {
		return nil, err
	}
	parsed, err := parser.ResultFromAST(tree, true, handler)
	if errors.Is(err, reporter.ErrInvalidSource) { // all errors were allowed
		err = nil
	}
	return parsed, err
}

// simplify removes custom options from a part of a descriptor and all below it, as they do not affect decoding and may
// be declared in files that the registry has built in. It also turns explicit map entries into ordinary ones.
func simplify(part protoreflect.Message) {
	if message, ok := part.Interface().(*descriptorpb.DescriptorProto); ok {
		markMapEntry(message)
	}
	part.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		switch {
		case field.Name() == "uninterpreted_option":
			removeCustomOptions(value.List())
		case field.Message() == nil:
		case field.IsList():
			for i := range value.List().Len() {
				simplify(value.List().Get(i).Message())
			}
		default:
			simplify(value.Message())
		}
		return true
	})
}

func removeCustomOptions(options protoreflect.List) {
	kept := 0
	for i := range options.Len() {
		option, _ := options.Get(i).Message().Interface().(*descriptorpb.UninterpretedOption)
		if name := option.GetName(); len(name) > 0 && !name[0].GetIsExtension() && name[0].GetNamePart() != "map_entry" {
			options.Set(kept, options.Get(i))
			kept++
		}
	}
	options.Truncate(kept)
}

// markMapEntry interprets the option map_entry, if the message has the fields of one.
func markMapEntry(message *descriptorpb.DescriptorProto) {
	explicit := slices.ContainsFunc(message.GetOptions().GetUninterpretedOption(),
		func(option *descriptorpb.UninterpretedOption) bool {
			return option.GetName()[0].GetNamePart() == "map_entry" && option.GetIdentifierValue() == "true"
		})
	if !explicit || len(message.Field) != 2 {
		return
	}
	for i, field := range message.Field {
		if int(field.GetNumber()) != i+1 || field.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REPEATED {
			return
		}
	}
	switch protoreflect.Kind(message.Field[0].GetType()) { // a named type is not resolved yet, and counts as a double
	case protoreflect.DoubleKind, protoreflect.FloatKind, protoreflect.BytesKind, protoreflect.GroupKind:
		return
	}
	message.Options.MapEntry, message.OneofDecl = proto.Bool(true), nil
	for _, field := range message.Field {
		field.OneofIndex, field.Proto3Optional = nil, nil
	}
}

// builtIn are files that Confluent's registry resolves without a reference, as far as decoding needs them.
func builtIn() protoFiles {
	files := protoFiles{
		"confluent/meta.proto": `syntax = "proto3"; package confluent;
			message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; }`,
		"confluent/type/decimal.proto": `syntax = "proto3"; package confluent.type;
			message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }`,
	}
	for name, body := range googleTypes() {
		files["google/type/"+name+".proto"] = `syntax = "proto3"; package google.type; ` + body
	}
	return files
}

// googleTypes are the files of google/type, without their first lines.
func googleTypes() map[string]string {
	enum := func(name, values string) string {
		var body strings.Builder
		for number, value := range strings.Fields(values) {
			fmt.Fprintf(&body, "%s = %d; ", value, number)
		}
		return "enum " + name + " { " + body.String() + "}"
	}
	return map[string]string{
		"calendar_period": enum("CalendarPeriod", "CALENDAR_PERIOD_UNSPECIFIED DAY WEEK FORTNIGHT MONTH QUARTER HALF YEAR"),
		"dayofweek": enum("DayOfWeek",
			"DAY_OF_WEEK_UNSPECIFIED MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY SUNDAY"),
		"month": enum("Month",
			"MONTH_UNSPECIFIED JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY AUGUST SEPTEMBER OCTOBER NOVEMBER DECEMBER"),
		"color": `import "google/protobuf/wrappers.proto";
			message Color { float red = 1; float green = 2; float blue = 3; google.protobuf.FloatValue alpha = 4; }`,
		"date": `message Date { int32 year = 1; int32 month = 2; int32 day = 3; }`,
		"datetime": `import "google/protobuf/duration.proto"; message TimeZone { string id = 1; string version = 2; }
			message DateTime { int32 year = 1; int32 month = 2; int32 day = 3; int32 hours = 4; int32 minutes = 5;
				int32 seconds = 6; int32 nanos = 7;
				oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; } }`,
		"decimal": `message Decimal { string value = 1; }`,
		"expr": `message Expr { string expression = 1; string title = 2; string description = 3;
			string location = 4; }`,
		"fraction": `message Fraction { int64 numerator = 1; int64 denominator = 2; }`,
		"interval": `import "google/protobuf/timestamp.proto";
			message Interval { google.protobuf.Timestamp start_time = 1; google.protobuf.Timestamp end_time = 2; }`,
		"latlng":         `message LatLng { double latitude = 1; double longitude = 2; }`,
		"localized_text": `message LocalizedText { string text = 1; string language_code = 2; }`,
		"money":          `message Money { string currency_code = 1; int64 units = 2; int32 nanos = 3; }`,
		"phone_number": `message PhoneNumber { message ShortCode { string region_code = 1; string number = 2; }
			oneof kind { string e164_number = 1; ShortCode short_code = 2; } string extension = 3; }`,
		"postal_address": `message PostalAddress { int32 revision = 1; string region_code = 2; string language_code = 3;
			string postal_code = 4; string sorting_code = 5; string administrative_area = 6; string locality = 7;
			string sublocality = 8; repeated string address_lines = 9; repeated string recipients = 10;
			string organization = 11; }`,
		"quaternion": `message Quaternion { double x = 1; double y = 2; double z = 3; double w = 4; }`,
		"timeofday":  `message TimeOfDay { int32 hours = 1; int32 minutes = 2; int32 seconds = 3; int32 nanos = 4; }`,
	}
}
