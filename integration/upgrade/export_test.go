//go:build release

package upgrade

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
)

// firnIn runs a command line in a directory, against a node. It returns all that the command has printed.
func (n *node) firnIn(dir, binary, line string) string {
	n.t.Helper()
	cmd := exec.CommandContext(n.t.Context(), binary, append(strings.Fields(line), "-b", n.Addr())...)
	cmd.Env = append(cmd.Environ(), "FIRN_PROFILE=none")
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		n.t.Fatalf("%s %s: %v\n%s", binary, line, err, out)
	}
	return string(out)
}

func TestAnExportOfTheLastReleaseContinuesWithItsColumns(t *testing.T) {
	const nanos = "2013-01-01T05:00:00.123456789Z" // that release makes a text column of it
	n, dir, today := start(t, t.TempDir()), t.TempDir(), os.Getenv("FIRN_BIN")
	send := func(price string) {
		n.send("orders", `{"t":"`+nanos+`","price":`+price+`,"items":[{"sku":"a","coupon":null}]}`)
	}
	n.firnIn(dir, today, "topic create orders")
	send("10")
	n.firnIn(dir, *clusterBinary, "export orders --to out --schema infer")
	send("11")
	n.firnIn(dir, *clusterBinary, "export plan orders --to out")
	send("19.99")
	if said := n.firnIn(dir, today, "export orders --to out --types tip=double"); !strings.Contains(said, "price=double") {
		t.Errorf("the fraction is not reported: %s", said)
	}
	send("12")
	n.firnIn(dir, *clusterBinary, "export orders --to out")

	type row struct {
		T     string `parquet:"t,optional"`
		Price int64  `parquet:"price,optional"`
		Items []struct {
			SKU string `parquet:"sku,optional"`
		} `parquet:"items,optional,list"`
	}
	var prices, items []int64
	files, _ := filepath.Glob(filepath.Join(dir, "out", "*.parquet"))
	for _, file := range files {
		rows, err := parquet.ReadFile[row](file)
		if err != nil || len(rows) != 1 || rows[0].T != nanos {
			t.Fatalf("%s: %v, %v", file, rows, err)
		}
		prices, items = append(prices, rows[0].Price), append(items, int64(len(rows[0].Items)))
	}
	if !slices.Equal(prices, []int64{10, 11, 0, 12}) || !slices.Equal(items, []int64{0, 1, 1, 0}) {
		t.Errorf("the rows have the prices %v, and %v items", prices, items)
	}
}

// That release makes no fields of directories, and names an import by the content alone.
func TestFilesThatTheLastReleaseHasImportedAreNotImportedAgain(t *testing.T) {
	n, dir := start(t, t.TempDir()), t.TempDir()
	file := filepath.Join(dir, "sales", "country=NO", "a.csv")
	if err := cmp.Or(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte("a,b\n1,2\n"), 0o644)); err != nil {
		t.Fatal(err)
	}
	n.firnIn(dir, *clusterBinary, "import sales sales --create")
	if said := n.firnIn(dir, os.Getenv("FIRN_BIN"), "import sales sales"); !strings.Contains(said, "imported 0 records") {
		t.Error(said)
	}
}
