package typed

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/schema"
)

// subjects returns the registry subjects of the sampled records' schemas, and the sampled types grouped by subject.
func (s *Sample) subjects(topic string) (subjects []string, shown map[string][]*usedType, err error) {
	shown = map[string][]*usedType{}
	for _, t := range s.seen {
		record := cmp.Or(string(t.name), t.schema.record)
		name, err := schema.SubjectOf(s.decoder.ctx, s.decoder.schemas.source, t.id, schema.Origin{Topic: topic}, record)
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
