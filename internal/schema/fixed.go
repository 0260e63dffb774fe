package schema

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sync/semaphore"

	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/internal/schema/subjectname"
)

const (
	// MaxFixedBytes limits the schema text in a Fixed. It holds a thousand versions of a wide table.
	MaxFixedBytes = 32 << 20
	// maxFixedMisses limits the unknown ids in a Fixed. Binary data with a leading zero byte can seem to have millions.
	maxFixedMisses = 1000
)

var (
	// ErrNotFixed means that a Fixed was never asked for a schema before it was saved.
	ErrNotFixed = errors.New("it is not among the saved schemas")
	// ErrCannotFix means that a topic's schemas exceed the limits of a Fixed.
	ErrCannotFix = errors.New("the schemas cannot be saved")
)

// Fixed decodes the values of one topic, and remembers each schema that it has read from the registry, with the other
// versions of its subjects. A copy from its JSON gives the same results without the registry. It is safe for concurrent
// use.
type Fixed struct {
	ctx     context.Context // has the Budget that all its decoders share
	turn    chan struct{}   // a lock for the fields below; held during requests
	saved   savedSchemas
	writers map[ID]*Writer
	parsed  map[string]*format.Schema // by the key in savedSchemas.Texts; nil for an invalid schema
}

// savedSchemas holds the responses of a Source. docs/internals/format.md describes its JSON.
type savedSchemas struct {
	Topic   string             `json:"topic"`
	IDs     map[string]savedID `json:"ids"`
	Numbers map[string][]int   `json:"subjects"` // the versions of the subjects in IDs
	Texts   map[string]Stored  `json:"versions"` // by SUBJECT:VERSION; also has the referenced schemas

	live          Source // nil once the schemas are saved
	bytes, misses int
}

type savedID struct {
	Schema   *Stored  `json:"schema"` // nil if the registry lacks the id
	Subjects []string `json:"subjects,omitempty"`
}

// NewFixed returns a Fixed that reads the schemas of a topic from source until ctx ends.
func NewFixed(ctx context.Context, source Source, topic string) *Fixed {
	return &Fixed{
		ctx:  WithBudget(ctx, sharedBudget{semaphore.NewWeighted(maxValueMemory)}),
		turn: make(chan struct{}, 1), writers: map[ID]*Writer{}, parsed: map[string]*format.Schema{},
		saved: savedSchemas{
			Topic: topic, IDs: map[string]savedID{}, Numbers: map[string][]int{}, Texts: map[string]Stored{}, live: source,
		},
	}
}

// MarshalJSON implements json.Marshaler.
func (f *Fixed) MarshalJSON() ([]byte, error) {
	defer f.lock()()
	return json.Marshal(&f.saved)
}

// UnmarshalJSON implements json.Unmarshaler.
func (f *Fixed) UnmarshalJSON(data []byte) error {
	*f = *NewFixed(context.Background(), nil, "")
	return json.Unmarshal(data, &f.saved)
}

func (f *Fixed) lock() (unlock func()) {
	f.turn <- struct{}{} // the holder's requests end with f.ctx
	return func() { <-f.turn }
}

func (f *Fixed) isFatal(err error) bool {
	return errors.Is(err, ErrUnavailable) || errors.Is(err, ErrCannotFix) || f.ctx.Err() != nil
}

// parse returns nil for a JSON Schema, whose values are read without it.
func (f *Fixed) parse(stored Stored) (*format.Schema, error) {
	if stored.Type == format.JSON {
		return nil, nil
	}
	return Load(f.ctx, &f.saved, stored)
}

func versionKey(subject string, version int) string { return fmt.Sprint(subject, ":", version) }

func (s *savedSchemas) lookUp(ctx context.Context, id ID) (saved savedID, err error) {
	key := id.String()
	if id.Global {
		key = "global:" + key
	}
	saved, known := s.IDs[key]
	switch {
	case known:
	case s.live == nil:
		return s.amongVersions(id)
	default:
		if saved, err = s.fetch(ctx, id); err != nil {
			return saved, err
		}
		s.IDs[key] = saved
	}
	if saved.Schema == nil {
		return saved, ErrNotFound
	}
	return saved, nil
}

// amongVersions finds a schema that no value had before the schemas were saved.
func (s *savedSchemas) amongVersions(id ID) (savedID, error) {
	for _, subject := range slices.Sorted(maps.Keys(s.Numbers)) {
		for _, number := range s.Numbers[subject] {
			stored := s.Texts[versionKey(subject, number)]
			if id.Number != 0 && id.Number == stored.ID ||
				id.Number == 0 && (stored.GUID == id.String() || slices.Contains(stored.GUIDs, id.String())) {
				return savedID{Schema: &stored, Subjects: []string{subject}}, nil
			}
		}
	}
	return savedID{}, ErrNotFixed
}

func (s *savedSchemas) fetch(ctx context.Context, id ID) (saved savedID, _ error) {
	stored, err := s.live.Schema(ctx, id)
	if errors.Is(err, ErrNotFound) {
		s.misses++
		if s.misses > maxFixedMisses {
			return saved, fmt.Errorf("%w: the values have more than %d ids that the registry lacks", ErrCannotFix,
				maxFixedMisses)
		}
		return saved, nil
	}
	chargeErr := s.charge(stored)
	if err = cmp.Or(unavailable(err), chargeErr); err != nil {
		return saved, err
	}
	subjects, err := s.live.Subjects(ctx, id)
	if err != nil && !errors.Is(err, ErrNotFound) {
		return saved, unavailable(err)
	}
	saved = savedID{Schema: &stored, Subjects: s.ownSubjects(subjects)}
	for _, subject := range saved.Subjects {
		if err := s.fetchSubject(ctx, subject); err != nil {
			return saved, err
		}
	}
	return saved, nil
}

// ownSubjects returns the subjects that are named after the topic, or else all. Another topic's subject with the same
// schema may have evolved differently.
func (s *savedSchemas) ownSubjects(subjects []string) []string {
	for _, isOwn := range []func(string) bool{
		func(name string) bool { return name == s.Topic+"-value" },
		func(name string) bool { return strings.HasPrefix(name, s.Topic+"-") },
	} {
		own := slices.DeleteFunc(slices.Clone(subjects), func(subject string) bool {
			_, name := subjectname.Split(subject)
			return !isOwn(name)
		})
		if len(own) > 0 {
			return own
		}
	}
	return subjects
}

func (s *savedSchemas) fetchSubject(ctx context.Context, subject string) error {
	if _, known := s.Numbers[subject]; known {
		return nil
	}
	listed, err := s.live.Versions(ctx, subject)
	if err != nil && !errors.Is(err, ErrNotFound) {
		return unavailable(err)
	}
	var numbers []int
	for _, number := range listed {
		if _, err := s.Version(ctx, subject, number); err == nil {
			numbers = append(numbers, number)
		} else if !errors.Is(err, ErrNotFound) {
			return err
		}
	}
	s.Numbers[subject] = numbers
	return nil
}

// Version is as in Source.
func (s *savedSchemas) Version(ctx context.Context, subject string, version int) (Stored, error) {
	stored, known := s.Texts[versionKey(subject, version)]
	if known {
		return stored, nil
	}
	if s.live == nil {
		return stored, ErrNotFound
	}
	stored, err := s.live.Version(ctx, subject, version)
	if errors.Is(err, ErrNotFound) {
		return stored, ErrNotFound
	}
	chargeErr := s.charge(stored)
	if err = cmp.Or(unavailable(err), chargeErr); err == nil {
		s.Texts[versionKey(subject, version)] = stored
	}
	return stored, err
}

func (s *savedSchemas) charge(stored Stored) error {
	const overhead = 512
	if s.bytes += overhead + len(stored.Text); s.bytes > MaxFixedBytes {
		return fmt.Errorf("%w: they have more than %d MiB", ErrCannotFix, MaxFixedBytes>>20)
	}
	return nil
}

// unavailable makes any failure of the registry an ErrUnavailable, so that it is not taken for a fault of a value.
func unavailable(err error) error {
	if err = explain(err); err == nil || errors.Is(err, ErrUnavailable) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, err)
}
