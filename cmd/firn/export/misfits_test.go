package export

import (
	"testing"

	"github.com/firnlog/firn/cmd/firn/cli"
)

func TestMisfitsOfADeclaredSchemaArePartialUntilTheyAreAccepted(t *testing.T) {
	c := start(t)
	produce := func(n string) {
		c.produce(c.client, 0, `{"schema":{"type":"struct","fields":[{"field":"n","type":"int64"}]},"payload":{"n":`+n+`}}`)
	}
	produce("1")
	c.export("t --to table --iceberg --schema connect", 0, "")
	produce(`"n/a"`)
	c.export("t --to table", cli.ExitPartial, `field "n": 1 value did not fit`)
	c.export("t --to files --schema connect", cli.ExitPartial, "--max-misfits 1 accepts")
	c.export("t --to others --schema connect --max-misfits -1", 0, "1 value did not fit")
	produce("2")
	c.export("t --to table -f json", cli.ExitPartial, "table_misfits")
	c.export("t --to table --max-misfits 1", 0, "")
	c.export("t --to table", 0, "")
	produce(`"n/a"`)
	c.export("t --to table", cli.ExitPartial, "2 values did not fit")
}

func TestASecondColumnIsPartialUntilItIsChosen(t *testing.T) {
	c := start(t)
	produce := func(kind, n string) {
		c.produce(c.client, 0, `{"schema":{"type":"struct","fields":[{"field":"n","type":"`+kind+`"}]},"payload":{"n":`+n+`}}`)
	}
	produce("int64", "1")
	c.export("t --to table --iceberg --schema connect --rewrite-max-bytes 1", 0, "")
	produce("double", "1.5")
	c.export("t --to table", cli.ExitPartial, "read the columns n, n_2 together")
	c.export("t --to table --max-misfits 5", cli.ExitPartial, "--type-changes add accepts")
	c.export("t --to table --type-changes add", 0, "")
	c.export("t --to table", 0, "")
}
