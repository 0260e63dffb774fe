package export

import (
	"errors"
	"fmt"
	"strconv"
)

// windowVersion is the format version of a plan or table with a time window. Older releases must reject it, because
// they would export the records outside the window.
const windowVersion = 4

// tableVersion returns the format version to store in the table property keyVersion.
func (l Layout) tableVersion() string {
	switch {
	case l.encodingFlags() != "":
		return strconv.Itoa(encodingVersion)
	case l.Where != "":
		return strconv.Itoa(whereVersion)
	case l.excludes():
		return strconv.Itoa(exclusionVersion)
	case !l.Window.IsZero():
		return strconv.Itoa(windowVersion)
	}
	return strconv.Itoa(Version)
}

// acceptsWindow returns an error if the time window of l differs from that of the plan's destination, or is combined
// with upserts.
func (p *Plan) acceptsWindow(l Layout) error {
	switch had := p.Layout.Window; {
	case l.Upserts() && !l.Window.IsZero():
		return fmt.Errorf("--mode %s cannot be combined with --since or --until: the table would keep rows that records "+
			"outside the window replace or delete", l.Mode)
	case l.Window == had:
		return nil
	case had.IsZero():
		return errors.New("the table was created without --since and --until: omit them, or export to " + p.elsewhere())
	default:
		return fmt.Errorf("the table was created with %s: omit these flags to continue it, or export to %s", had,
			p.elsewhere())
	}
}
