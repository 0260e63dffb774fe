//go:build integration

package export

import (
	"os"
	"testing"
	"time"
)

func TestWindowIsRememberedByTheDestination(t *testing.T) {
	c := start(t)
	const window = " --since -31d --until 2d"
	c.produce(c.client, 2*old, "early")
	c.produce(c.client, old, "a")
	c.produce(c.client, 0, "live")
	c.awaitUpload(1)
	c.export("t --to files"+window, 0, "1 row")
	c.export("t --to table --iceberg"+window, 0, "1 row")
	c.export("t --to all", 0, "3 rows")
	c.produce(c.client, old+time.Hour, "late")
	c.produce(c.client, 0, "live")
	for _, to := range []string{"t --to files", "t --to table"} {
		c.export(to+" --since -1h", 1, "omit these flags to continue it")
		c.export(to+" --every 1s", 1, "cannot be exported continuously")
		must(t, os.WriteFile("plan.json", c.export("plan "+to, 0, "the time window of the first run"), 0o600))
		c.export("run plan.json --split 0", 0, "1 row")
		c.export("commit plan.json", 0, "1 row")
	}
	c.checkValues("files", "a", "late")
	c.export("t --to all"+window, 1, "created without --since")
	c.export("t --to new --every 1s"+window, 2, "--every cannot be combined")
	c.export("t --to new --iceberg --mode upsert"+window, 1, "--mode upsert cannot be combined")
	c.export("t --to range -o @-31d:2d", 0, "--since and --until select exactly")
	c.export("t --to alone --no-broker --from-bucket file://"+c.store+window, 0, "1 row")
	c.checkValues("alone", "a")
}

func TestWindowDoesNotHideDeletedRecords(t *testing.T) {
	c := start(t)
	c.produce(c.client, 0, "a", "b")
	c.export("plan t --to out --since -1h", 0, "")
	c.deleteBefore(1)
	c.export("t --to out", 3, "offsets 0 to 0")
	c.checkValues("out", "b")
	c.export("t --to later --since -1h", 0, "may be incomplete: the records before offset 1 have been deleted")
}
