package schema

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/schema/subjectname"
)

// ErrDoubtfulID means that a key or value starts like a schema id, but may be other binary data.
var ErrDoubtfulID = errors.New("it may be binary data without a schema")

// Route names the topic that a record comes from, and the one that it goes to.
type Route struct{ From, To string }

// rename returns the target's name for a subject of the source.
func (r Route) rename(subject string) string {
	_, name := subjectname.Split(subject)
	if subjectname.Topic(name) == r.From {
		return r.To + name[len(r.From):]
	}
	return name
}

// Copier gives records the schema ids of another registry, and registers there what it lacks. Check plans that without
// a change, Register carries it out, and Translate rewrites a record. It is not safe for concurrent use.
type Copier struct {
	// KeepUnknown leaves data alone whose id the source does not have. Otherwise that is ErrDoubtfulID.
	KeepUnknown bool

	source    *Client
	target    catalog
	topics    map[string]*sourceTopic
	ids       map[usedID]*copiedID
	unknown   int
	pending   []*entry // in the order of registration
	extending map[string]bool
}

// sourceTopic is the source's registry as it serves one topic, which may have a context or a cluster of its own.
type sourceTopic struct {
	catalog
	decoder *Registry
}

// usedID is a schema id in the keys or the values of a topic.
type usedID struct {
	Route
	header string
	id     ID
}

type copiedID struct {
	at      *entry // at the target; nil if the source does not have the id
	foreign bool   // no subject of the topic has the id, so only decoding shows that data uses it
	same    bool   // the target is known to have the schema under the same id
}

// NewCopier returns a Copier without connecting.
func NewCopier(source, target *Client) *Copier {
	return &Copier{
		source: source, target: catalog{target, "target", map[string][]*entry{}},
		topics: map[string]*sourceTopic{}, ids: map[usedID]*copiedID{}, extending: map[string]bool{},
	}
}

func partOf(record *kgo.Record, header string) []byte {
	if header == KeyHeader {
		return record.Key
	}
	return record.Value
}

// Check plans the copy of the schema of a record's key or value, for which header is KeyHeader or ValueHeader. It
// reports whether Translate may change the bytes of that part, rather than a header or nothing.
func (c *Copier) Check(ctx context.Context, route Route, record *kgo.Record, header string) (changes bool, err error) {
	frame, copied, err := c.find(ctx, route, record, header)
	if err != nil || copied == nil {
		return false, err
	}
	if copied.foreign {
		if _, err := c.from(route).decoder.Decode(ctx, frame); err != nil {
			if !errors.Is(err, ErrUnavailable) && ctx.Err() == nil {
				err = fmt.Errorf("%w, so %w", err, ErrDoubtfulID)
			}
			return false, err
		}
	}
	if copied.at.ID == 0 {
		return !frame.inHeader && !copied.same, nil
	}
	return !frame.inHeader && copied.at.ID != frame.ID.Number, nil
}

// Translate overwrites the schema id of a record's key or value, in the record's own memory. It follows Check and
// Register.
func (c *Copier) Translate(ctx context.Context, route Route, record *kgo.Record, header string) error {
	frame, copied, err := c.find(ctx, route, record, header)
	if err != nil || copied == nil {
		return err
	}
	number := uint32(copied.at.ID)
	if !frame.inHeader {
		binary.BigEndian.PutUint32(partOf(record, header)[1:], number)
		return nil
	}
	value := slices.Concat(binary.BigEndian.AppendUint32([]byte{numberMagic}, number), frame.indexes)
	if guid, has := parseUUID(copied.at.GUID); has && frame.ID.Number == 0 {
		value = slices.Concat([]byte{guidMagic}, guid, frame.indexes)
	} else if frame.ID.Global {
		header, value = ApicurioHeader(header), binary.BigEndian.AppendUint64(nil, uint64(number))
	}
	for i := range record.Headers {
		if record.Headers[i].Key == header {
			record.Headers[i].Value = value
		}
	}
	return nil
}

func (c *Copier) from(route Route) *sourceTopic {
	if c.topics[route.From] == nil {
		client := c.source.ForTopic(route.From)
		c.topics[route.From] = &sourceTopic{catalog{client, "source", map[string][]*entry{}}, New(client)}
	}
	return c.topics[route.From]
}

// find returns nil for data that stays as it is.
func (c *Copier) find(ctx context.Context, route Route, record *kgo.Record, header string) (Frame, *copiedID, error) {
	frame, framed := Unframe(partOf(record, header), Header(record, header))
	if !framed {
		return frame, nil, nil
	}
	if _, prefixed := leadingNumber(frame.Payload); prefixed && frame.ID.Global {
		_, failure := c.from(route).decoder.Decode(ctx, frame)
		if other, found := frame.Instead(failure); found {
			frame = other
		}
	}
	used := usedID{route, header, frame.ID}
	copied := c.ids[used]
	if copied == nil {
		var err error
		if copied, err = c.resolve(ctx, used); err != nil {
			return frame, nil, fmt.Errorf("schema %s: %w", frame.ID, err)
		}
		c.ids[used] = copied
	}
	if copied.at == nil {
		return frame, nil, nil
	}
	return frame, copied, nil
}

// resolve finds or plans the place of a schema at the target.
func (c *Copier) resolve(ctx context.Context, used usedID) (*copiedID, error) {
	source := c.from(used.Route)
	if _, err := source.Schema(ctx, used.id); errors.Is(err, ErrNotFound) {
		c.unknown++
		if c.KeepUnknown && c.unknown < maxUnknownIDs {
			return &copiedID{}, nil
		}
		return nil, fmt.Errorf("the source's registry does not have it, so %w", ErrDoubtfulID)
	} else if err != nil {
		return nil, fmt.Errorf("read it from the source: %w", err)
	}
	if used.id.Global && c.target.takesContentIDs() {
		return nil, errors.New("the record has Apicurio's global id, and the target's API gives only content ids")
	}
	subjects, err := source.Subjects(ctx, used.id)
	if err != nil && !errors.Is(err, ErrNotFound) {
		return nil, fmt.Errorf("read its subjects from the source: %w", err)
	}
	p, foreign, err := c.chooseSubject(ctx, used, subjects)
	if err != nil {
		return nil, err
	}
	if p.schema, err = source.read(ctx, idPath(used.id), p.from); err != nil {
		return nil, fmt.Errorf("read it from the source: %w", err)
	}
	copied := &copiedID{foreign: foreign}
	if copied.at, err = c.place(ctx, p); err == nil && copied.at.ID == 0 {
		there, _ := c.target.read(ctx, idPath(used.id), p.to) // if in doubt, the id changes
		copied.same = there != nil && there.print == p.schema.print
	}
	return copied, err
}

// chooseSubject maps the subjects of a schema to one of the target, by the three naming strategies of serializers.
func (c *Copier) chooseSubject(ctx context.Context, used usedID, subjects []string,
) (p placement, foreign bool, err error) {
	suffix, opposite := "-value", "-key"
	if used.header == KeyHeader {
		suffix, opposite = opposite, suffix
	}
	own := used.From + suffix
	for rank, fits := range []func(name string) bool{
		func(name string) bool { return name == own },
		func(name string) bool { return subjectname.Topic(name) == used.From && name != used.From+opposite },
		func(name string) bool { return !strings.Contains(name, "-") },
	} {
		for _, subject := range subjects {
			if _, name := subjectname.Split(subject); fits(name) {
				// A subject for a record's name says nothing about the topic. That matters for keys, which are often numbers.
				foreign = rank > 0 && used.header == KeyHeader
				return placement{Route: used.Route, from: subject, to: used.rename(subject)}, foreign, nil
			}
		}
	}
	ofKeys := slices.ContainsFunc(subjects, func(subject string) bool { return !strings.HasSuffix(subject, "-value") })
	if used.header == KeyHeader && len(subjects) > 0 && !ofKeys {
		return p, false, fmt.Errorf("it is a schema for values, so %w", ErrDoubtfulID)
	}
	// The record was copied from another topic, whose versions count only if this one has none.
	p = placement{Route: used.Route, from: own, to: used.To + suffix}
	versions, err := c.from(used.Route).versions(ctx, own)
	if len(versions) == 0 && len(subjects) > 0 {
		p.from = subjects[0]
	}
	return p, true, err
}
