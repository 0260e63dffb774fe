package export

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reader"
)

// source opens a reader.Source for the topic t. What it notes goes to notes.
func (c *cluster) source(line string) (r *reader.Source, notes *strings.Builder) {
	c.t.Helper()
	cmd, notes := &cobra.Command{}, &strings.Builder{}
	cmd.SetContext(c.t.Context())
	f := newFlags(cmd)
	f.AddStoreFlags()
	f.addPlanFlags()
	must(c.t, cmd.ParseFlags(strings.Fields(line)))
	must(c.t, f.setSelection())
	r = f.NewSource(func(format string, args ...any) { fmt.Fprintf(notes, format, args...) })
	c.t.Cleanup(r.Close)
	must(c.t, r.Open("t"))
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
	r, notes := c.source("--lease 1h")
	must(t, r.Pin.Renew(r.Ctx))
	for range 2 {
		r.Pin.Release(r.Ctx)
		must(t, r.TakePin(map[int32]int64{0: 0}))
	}
	c.agePin()
	must(t, r.Pin.Renew(r.Ctx))
	c.checkLease(time.Minute)
	r.Pin.RenewAt = time.Now()
	must(t, r.Pin.Renew(r.Ctx))
	c.checkLease(time.Hour)

	c.removePin()
	r.Pin.RenewAt = time.Now()
	if err := r.Pin.Renew(r.Ctx); !errors.Is(err, reader.ErrPinExpired) {
		t.Errorf("renewing a removed pin: %v", err)
	}
	r.Pin.Release(r.Ctx)
	must(t, r.TakePin(map[int32]int64{0: 0}))
	must(t, r.Pin.Renew(r.Ctx))
	c.checkLease(time.Hour)
	if notes.Len() > 0 {
		t.Errorf("unexpected warnings: %s", notes)
	}
}
