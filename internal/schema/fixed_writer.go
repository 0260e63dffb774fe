package schema

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/semaphore"

	"github.com/firnlog/firn/internal/schema/format"
)

// Writer is the schema with which a value was written.
type Writer struct {
	fixed         *Fixed
	stored        Stored
	parsed        *format.Schema
	subjects      []string
	typed, former decoder
	unusable      error
}

// Writer returns the schema with an id. Its errors are ErrUnavailable, ErrCannotFix and those of the context, which say
// nothing about a value. If the schema is unknown or invalid, Writer.Decode reports that.
func (f *Fixed) Writer(id ID) (*Writer, error) {
	defer f.lock()()
	if w := f.writers[id]; w != nil {
		return w, nil
	}
	w := &Writer{fixed: f, typed: decodeJSON, former: decodeJSON}
	saved, err := f.saved.lookUp(f.ctx, id)
	if err == nil {
		w.stored, w.subjects = *saved.Schema, saved.Subjects
		w.parsed, err = f.parse(w.stored)
	}
	switch {
	case f.isFatal(err):
		return nil, fmt.Errorf("read schema %s from the registry: %w", id, cmp.Or(f.ctx.Err(), err))
	case err != nil:
		w.unusable = fmt.Errorf("schema %s: %w", id, err)
	case w.parsed != nil:
		w.typed, w.former = f.charged(typedSchema(w.parsed, w.parsed, nil).decode), binaryDecoder(w.parsed, false)
	}
	if !errors.Is(err, ErrNotFixed) { // the number of such ids is not limited
		f.writers[id] = w
	}
	return w, nil
}

// Latest returns the newest schema of the subject TOPIC-value and its first Protobuf message, or nil if there is no
// such subject. It is for a topic without records. Its errors are those of Writer.
func (f *Fixed) Latest() (_ *Writer, message string, _ error) {
	stored, err := newestOf(f.ctx, f.saved.live, f.saved.Topic+"-value")
	if errors.Is(err, ErrNotFound) {
		return nil, "", nil
	} else if err != nil {
		return nil, "", fmt.Errorf("read the topic's subject from the registry: %w", unavailable(err))
	}
	w, err := f.Writer(ID{Number: stored.ID})
	if err == nil && w.IsProtobuf() {
		if first, err := w.parsed.Protobuf().Message(nil); err == nil {
			message = string(first.FullName())
		}
	}
	return w, message, err
}

// IsProtobuf reports whether the schema is a valid one in Protobuf.
func (w *Writer) IsProtobuf() bool { return w.parsed != nil && w.parsed.Kind() == format.Protobuf }

// Decode converts a value to the JSON of Frame.Written. Its errors never quote the value.
func (w *Writer) Decode(frame Frame) (Decoded, error) { return w.decodeWith(frame, w.typed) }

func (w *Writer) decodeWith(frame Frame, decode decoder) (Decoded, error) {
	switch {
	case w.unusable != nil:
		return Decoded{}, w.unusable
	case len(frame.Payload) >= MaxBytes:
		return Decoded{}, fmt.Errorf("it has %d MiB or more, too large to decode", MaxBytes>>20)
	}
	decoded, err := decode(frame)
	switch {
	case err == nil || errors.Is(err, ErrBusy):
		return decoded, err
	case errors.Is(err, errTooLarge):
		return Decoded{}, errTooLarge
	}
	return Decoded{}, fmt.Errorf("it does not match schema %s", frame.ID)
}

// View reads a Writer's values as a filter does, with the newest schema of their subject.
type View struct {
	writer *Writer
	known  knownSchema
}

// View returns nil if the Writer is the newest schema. Its errors are those of Fixed.Writer.
func (w *Writer) View() (*View, error) {
	if w.parsed == nil || len(w.subjects) == 0 {
		return nil, nil
	}
	defer w.fixed.lock()()
	versions, own, err := w.versions(w.subjects[0])
	if err != nil || own == len(versions)-1 || versions[len(versions)-1].Kind() != w.parsed.Kind() {
		return nil, err
	}
	known := typedSchema(w.parsed, versions[len(versions)-1], nil)
	known.decode = w.fixed.charged(known.decode)
	return &View{w, known}, nil
}

// Decode is like Writer.Decode, and returns the JSON of Frame.Typed.
func (v *View) Decode(frame Frame) (Decoded, error) {
	return v.writer.decodeWith(frame, v.known.decode)
}

// Probe answers a Probe for a path.
func (v *View) Probe(path []string) Probe {
	return Probe{Path: path, AsWritten: v.known.asWritten(path), Implied: v.known.implied(path)}
}

// versions returns the valid Avro and Protobuf versions of a subject, oldest first, and the position of w among them.
// It needs the lock.
func (w *Writer) versions(subject string) (versions []*format.Schema, own int, _ error) {
	f := w.fixed
	for _, number := range f.saved.Numbers[subject] {
		key := versionKey(subject, number)
		stored := f.saved.Texts[key]
		parsed, known := f.parsed[key]
		if !known {
			var err error
			if parsed, err = f.parse(stored); f.isFatal(err) {
				return nil, 0, cmp.Or(f.ctx.Err(), err)
			}
			f.parsed[key] = parsed
		}
		if parsed == nil {
			continue
		}
		versions = append(versions, parsed)
		if stored.Text == w.stored.Text && slices.Equal(stored.References, w.stored.References) {
			own = len(versions)
		}
	}
	if own == 0 { // its version was deleted, so it is presumably old
		return append([]*format.Schema{w.parsed}, versions...), 0, nil
	}
	return versions, own - 1, nil
}

// charged makes a decoder take its memory from the budget.
func (f *Fixed) charged(decode decoder) decoder {
	return func(frame Frame) (Decoded, error) { return decode.charged(f.ctx, frame) }
}

// sharedBudget lets concurrent decoders use the memory of the largest value, in all.
type sharedBudget struct{ *semaphore.Weighted }

func (b sharedBudget) Reserve(ctx context.Context, bytes int64) (release func(), err error) {
	return func() { b.Release(bytes) }, b.Acquire(ctx, bytes)
}

func (sharedBudget) Keep(context.Context, int64) error { return nil }
