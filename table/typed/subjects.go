package typed

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/internal/schema/jsontree"
	"github.com/firnlog/firn/internal/schema/subjectname"
)

// subjects returns the registry subjects of the sampled records' schemas, and the sampled types grouped by subject.
func (s *Sample) subjects(topic string) (subjects []string, shown map[string][]*usedType, err error) {
	shown = map[string][]*usedType{}
	for _, t := range s.seen {
		name, err := s.subjectOf(topic, t)
		if err != nil && !errors.Is(err, schema.ErrNotFound) {
			return nil, nil, fmt.Errorf("read the subjects of schema %s from the registry: %w", t.id, err)
		}
		if name != "" && shown[name] == nil && len(subjects) < maxVersions {
			subjects = append(subjects, name)
		}
		shown[name] = append(shown[name], t)
	}
	return subjects, shown, nil
}

// subjectOf returns the subject under which the topic's producers registered t, or "" if it cannot tell. Other subjects
// with the same schema must not be used, because their owners may evolve it differently.
func (s *Sample) subjectOf(topic string, t *usedType) (string, error) {
	ctx, source := s.decoder.ctx, s.decoder.schemas.source
	names, err := source.Subjects(ctx, t.id)
	if err != nil {
		return "", err
	}
	// The subject names of TopicNameStrategy, TopicRecordNameStrategy and RecordNameStrategy.
	own := []string{topic + "-value"}
	if record := cmp.Or(string(t.name), t.schema.record); record != "" {
		own = append(own, topic+"-"+record, record)
	}
	if len(names) > 0 { // add the prefix of the schema context, which all of names share
		in, _ := subjectname.Split(names[0])
		for i := range own {
			own[i] = in + own[i]
		}
	}
	if at := slices.IndexFunc(own, func(name string) bool { return slices.Contains(names, name) }); at >= 0 {
		return own[at], nil
	}
	if len(slices.Compact(slices.Clone(names))) != 1 {
		return "", nil
	}
	// The schema's only subject is not named after the topic, as when the topic was copied or renamed. Use it, unless the
	// topic has a subject of its own; in that case the schema was presumably deleted from the topic's subject.
	for _, name := range own {
		if versions, err := source.Versions(ctx, name); len(versions) > 0 || EndsRun(err) {
			return "", err
		}
	}
	return names[0], nil
}

// recordName returns the full name of an Avro schema or the title of a JSON Schema, or "".
func recordName(kind, text string) string {
	tree, _ := jsontree.Parse([]byte(text)) // fails for Protobuf, which is not JSON
	object, isObject := tree.(*jsontree.Object)
	switch {
	case !isObject:
		return ""
	case kind == format.JSON:
		return object.String("title")
	case object.String("namespace") == "" || strings.Contains(object.String("name"), "."):
		return object.String("name")
	}
	return object.String("namespace") + "." + object.String("name")
}
