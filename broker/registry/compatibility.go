package registry

import (
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/schema/format"
)

// maxCheckCost limits the work, as counted in format.Rules.Cost, of checking a schema against all versions of a
// subject. It amounts to a few seconds, during which other writes to the subject wait.
const maxCheckCost = 32 << 20

// Check returns the reasons why a schema is incompatible with the given version of a subject. If number is 0, it checks
// against the same versions as registering the schema would.
func (s *State) Check(subject string, number int32, schema Schema, normalize bool) ([]string, error) {
	versions, _ := s.Versions(subject, false)
	if number > 0 || number == Latest && len(versions) > 0 {
		v, err := s.Version(subject, number, false)
		if err != nil {
			return nil, Errorf(VersionNotFound, "Version %d not found.", number)
		}
		versions = []*Version{v}
	}
	c, err := s.prepare(subject, schema, normalize, false)
	if err != nil {
		return nil, err
	}
	config := s.EffectiveConfig(subject)
	c.inherit(config, versions)
	return s.conflicts(c, config, versions), nil
}

// conflicts returns the reasons why the candidate is incompatible with versions under config, or nil. A transitive
// level compares the versions from newest to oldest and stops at the first conflict. The other levels, except NONE,
// compare only the newest.
func (s *State) conflicts(c *candidate, config Config, versions []*Version) []string {
	if config.ValidateFields != nil && *config.ValidateFields {
		if reasons := reservedConflicts(c, versions); reasons != nil {
			return reasons
		}
	}
	direction, transitive := strings.CutSuffix(config.Level, "_TRANSITIVE")
	if direction == "NONE" {
		return nil
	}
	rules := format.Rules{
		Backward: direction != "FORWARD", Forward: direction != "BACKWARD", Lenient: config.Policy == "LENIENT",
		Cost: new(int),
	}
	group := c.Property(config.Group)
	for _, v := range slices.Backward(versions) {
		if config.Group != "" && v.Property(config.Group) != group {
			continue
		}
		if *rules.Cost > maxCheckCost {
			return []string{fmt.Sprintf("version %d: the subject has too many large or complex versions to compare; "+
				"soft-delete this and older ones, or use a level that is not transitive", v.Number)}
		}
		old, err := s.Parse(&v.Schema)
		if err != nil {
			return []string{fmt.Sprintf("version %d cannot be compared; delete it, or set the level NONE: %v", v.Number, err)}
		}
		var reasons []string
		for _, reason := range format.Check(c.parsed, old, rules) {
			reasons = append(reasons, fmt.Sprintf("version %d: %s", v.Number, reason))
		}
		if len(reasons) > 0 || !transitive {
			return reasons
		}
	}
	return nil
}
