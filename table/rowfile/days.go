package rowfile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
)

// maxOpenDays limits the per-day files that OpenDays keeps open, each of which holds a file descriptor and a page of
// every column. Records are mostly in timestamp order, so one or two open files usually suffice.
const maxOpenDays = 8

// OpenDays returns a Reader that merges, in offset order, the per-day Parquet files that an export wrote for one offset
// range. If there are many, each is kept open only from its first record to its last. If too many would be open at
// once, the records of the extra files are copied to a temporary file.
//
// What open returns is closed if it is an io.Closer.
func OpenDays(names []string, open func(name string) (RandomAccess, error), options Options) (r *Reader, err error) {
	merged := &days{}
	defer func() {
		if err != nil {
			_ = merged.Close()
		}
	}()
	defer catchDamage(&err)
	for _, name := range names {
		d := &day{name: name, source: open}
		merged.current = d
		err := d.advance()
		if err == nil && len(names) <= maxOpenDays { // they all fit, so none needs to be opened twice
			merged.open++
		} else {
			d.close()
		}
		merged.current = nil
		if err == nil {
			merged.insert(d)
		} else if err != io.EOF {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	r = newReader(options)
	r.Exported, r.closers = true, []io.Closer{merged}
	r.readParquet(merged.next)
	return r, nil
}

type days struct {
	waiting []*day // sorted by descending offset, so that the next file to read is last
	current *day
	open    int // number of open files
	spool   spool
}

func (m *days) insert(d *day) {
	at, _ := slices.BinarySearchFunc(m.waiting, d, func(a, b *day) int { return cmp.Compare(b.offset, a.offset) })
	m.waiting = slices.Insert(m.waiting, at, d)
}

// next copies the row with the next offset into a piece.
func (m *days) next(p *Piece) (row rawRow, err error) {
	if m.current != nil {
		switch err := m.current.advance(); err {
		case nil:
			m.insert(m.current)
		case io.EOF:
			m.release(m.current)
		default:
			return row, fmt.Errorf("%s: %w", m.current.name, err)
		}
	}
	m.current = nil
	if len(m.waiting) == 0 {
		return row, io.EOF
	}
	last := len(m.waiting) - 1
	if m.current, m.waiting = m.waiting[last], m.waiting[:last]; m.current.rows == nil && m.current.spooled == nil {
		if err := m.start(m.current); err != nil {
			return row, fmt.Errorf("%s: %w", m.current.name, err)
		}
	}
	if m.current.spooled != nil {
		return m.current.spooled.take(p)
	}
	return m.current.rows.take(p), nil
}

// start opens d at its first row. If that exceeds maxOpenDays, it copies the rows to the spool and closes the file
// again.
func (m *days) start(d *day) (err error) {
	if err := d.advance(); err != nil {
		return err
	}
	m.open++
	if m.open <= maxOpenDays {
		return nil
	}
	spooled, err := m.spool.add(d.rows)
	m.release(d)
	if err != nil {
		return err
	}
	d.spooled = spooled
	return d.advance()
}

func (m *days) release(d *day) {
	if d.rows != nil {
		m.open--
	}
	d.close()
}

// Close closes the files that are open.
func (m *days) Close() error {
	for _, d := range append(m.waiting, m.current) {
		if d != nil {
			d.close()
		}
	}
	if m.spool.file != nil {
		m.spool.file.Close()
	}
	return nil
}

type day struct {
	name    string
	source  func(name string) (RandomAccess, error)
	file    RandomAccess
	rows    *parquetFile // nil while the file is closed
	spooled *spooledDay  // if set, rows come from the spool instead of the file
	offset  int64        // the current row's offset, or the first row's while closed
}

func (d *day) advance() (err error) {
	if d.spooled != nil {
		d.offset, err = d.spooled.advance()
		return err
	}
	if d.rows == nil {
		if err := d.open(); err != nil {
			return err
		}
	}
	if err := d.rows.advance(); err != nil {
		return err
	}
	d.offset = d.rows.exported.offset.first(d.rows.leaves).Int64()
	return nil
}

func (d *day) open() (err error) {
	file, err := d.source(d.name)
	if err != nil {
		return err
	}
	d.file = file
	if d.rows, err = newParquetFile(file); err == nil && d.rows.exported == nil {
		return errors.New("it is named like a firn export file, but has different columns")
	}
	return err
}

func (d *day) close() {
	if d.rows != nil {
		_ = d.rows.Close()
	}
	if file, ok := d.file.(io.Closer); ok {
		file.Close()
	}
	d.file, d.rows = nil, nil
}
