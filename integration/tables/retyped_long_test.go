//go:build integration && long

package tables

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/process"
)

func TestLongSparkReadsAndRollsBackAChangeOfType(t *testing.T) {
	withFirn(t).retyped(process.Program(t, "FIRN_ICEBERG_SPARK", "../../.cache/iceberg-spark"), "spark")
}

func TestLongATableOfAnEarlierReleaseOptsInToAChangeOfType(t *testing.T) {
	withFirn(t).retyped(icebergHome(t), "others", process.Program(t, "FIRN_1F846B96", "../../.cache/release/1f846b96/firn"))
}

func TestLongAChangeOfTypeWithin300MB(t *testing.T) {
	s, random := withFirn(t), rand.New(rand.NewPCG(1, 1))
	s.sh("firn topic create sales")
	const export, rows = "export sales --to lake --iceberg --schema infer --compression none", 5_000_000
	for i := range rows {
		value := fmt.Appendf(nil, `{"price":%d,"note":"%0128x"}`, i, random.Uint64())
		s.client.Produce(t.Context(), &kgo.Record{Topic: "sales", Value: value}, nil)
	}
	s.check(s.client.Flush(t.Context()))
	s.sh("firn " + export + `; echo '{"price":9.99}' | firn produce sales`)
	cmd := s.command(process.Firn(t), strings.Fields(export)...)
	cmd.Stderr = t.Output()
	s.check(cmd.Run())
	var rewritten int64
	for _, path := range must(filepath.Glob(filepath.Join(s.dir, "lake/data/*retyped-*"))) {
		rewritten += must(os.Stat(path)).Size()
	}
	peakMB := cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss * 1024 / 1e6
	t.Logf("%d MB of files: %d MB, %v of CPU", rewritten/1e6, peakMB, cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())
	if rewritten < 600e6 || peakMB > 300 {
		t.Error("want at least 600 MB of files within 300 MB")
	}
}
