//go:build simulation

package breakage

import (
	"os"
	"time"
)

// stalls is true in the process of a seed. The scenarios share the simulation's build, but not its delays.
var stalls = os.Getenv("FIRN_STALL") != ""

// Stall delays about one call in ten, by up to a second. The choice depends only on the simulated time, so it is
// reproducible from the simulation's seed.
func Stall() {
	if !stalls {
		return
	}
	if now := time.Now().UnixMicro(); now/1000%10 == 0 {
		<-time.After(time.Duration(now%1000) * time.Millisecond)
	}
}
