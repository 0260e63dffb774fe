package storage

import "fmt"

// checkTally compares a count with the result of a read. The tally has counted from and up to other offsets before.
func checkTally(l *Log, req ReadRequest, read ReadResult) error {
	all, err := l.Read(ReadRequest{Offset: req.Offset, MaxBytes: 1 << 30, UpTo: req.UpTo})
	if err != nil {
		return err
	}
	all.Region.Release()
	want := read.Size
	if want > 0 {
		want = max(want, min(all.Size, req.MaxBytes))
	}
	req.Tally = new(Tally)
	elsewhere, earlier := req, req
	elsewhere.Offset, earlier.UpTo = read.NextOffset, (req.Offset+req.UpTo)/2
	var got ReadResult
	for _, req := range []ReadRequest{elsewhere, earlier, req} {
		if got, err = l.Read(req); err != nil {
			return err
		}
	}
	if got.Size != want {
		return fmt.Errorf("counted %d bytes for %+v, want %d", got.Size, req, want)
	}
	return nil
}
