package export

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/records"
)

// reader opens a Reader for the topic t. What it prints goes to notes.
func (c *cluster) reader(flags string) (r *Reader, notes *strings.Builder) {
	c.t.Helper()
	cmd, notes := &cobra.Command{}, &strings.Builder{}
	cmd.SetContext(c.t.Context())
	cmd.SetErr(notes)
	source := AddSourceFlags(cmd)
	must(c.t, cmd.ParseFlags(strings.Fields(flags)))
	r, err := source.Open("t", 0)
	must(c.t, err)
	c.t.Cleanup(r.Close)
	return r, notes
}

func (c *cluster) listener() *cli.HTTPFlag {
	server := cli.AddHTTPFlag(&cobra.Command{})
	must(c.t, server.Set(c.node.HTTPAddr()))
	return server
}

// pin returns the cluster's only pin.
func (c *cluster) pin() view.PinStatus {
	c.t.Helper()
	var pins view.Pins
	if err := c.listener().Get(c.t.Context(), view.PathPins, &pins); err != nil || len(pins.Pins) != 1 {
		c.t.Fatalf("pins: %+v, %v", pins, err)
	}
	return pins.Pins[0]
}

// agePin leaves the only pin a minute of its lease.
func (c *cluster) agePin() {
	must(c.t, c.listener().Post(c.t.Context(), view.PathPins+"/"+c.pin().ID+"?lease.ms=60000", &view.PinStatus{}))
}

func (c *cluster) removePin() {
	must(c.t, c.listener().Delete(c.t.Context(), view.PathPins+"/"+c.pin().ID, &view.PinStatus{}))
}

func (c *cluster) checkLease(want time.Duration) {
	c.t.Helper()
	if left := time.Duration(c.pin().LeaseMs) * time.Millisecond; left > want || left < want/2 {
		c.t.Errorf("the pin has %v left, want about %v", left, want)
	}
}

func TestReaderRenewsItsPinAndReplacesAnExpiredOne(t *testing.T) {
	c := start(t)
	c.produce(c.client, old, "a")
	c.produce(c.client, 0, "live")
	c.awaitUpload(0)
	r, notes := c.reader("--lease 1h")
	must(t, r.RenewPin())
	for range 2 {
		must(t, r.Prepare(records.Window{}, map[int32]int64{0: 0}))
	}
	c.agePin()
	must(t, r.RenewPin())
	c.checkLease(time.Minute)
	r.session.renewAt = time.Now()
	must(t, r.RenewPin())
	c.checkLease(time.Hour)

	c.removePin()
	r.session.renewAt = time.Now()
	if err := r.RenewPin(); !errors.Is(err, ErrPinExpired) {
		t.Errorf("renewing a removed pin: %v", err)
	}
	must(t, r.Prepare(records.Window{}, map[int32]int64{0: 0}))
	must(t, r.RenewPin())
	c.checkLease(time.Hour)
	if notes.Len() > 0 {
		t.Errorf("unexpected warnings: %s", notes)
	}
}
