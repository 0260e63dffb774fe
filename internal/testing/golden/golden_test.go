package golden

import (
	"os"
	"path/filepath"
	"testing"
)

type recorder struct {
	testing.TB
	failed bool
}

func (r *recorder) Errorf(string, ...any) { r.failed = true }

func TestCheckPartFailsOnlyIfThePartDiffers(t *testing.T) {
	path := filepath.Join(t.TempDir(), "page")
	if err := os.WriteFile(path, []byte("a<b>c"), 0o600); err != nil {
		t.Fatal(err)
	}
	for c, want := range map[[2]string]bool{{">", "b"}: false, {">", "x"}: true, {"", "b>c"}: false, {"", "b"}: true} {
		r := &recorder{TB: t}
		CheckPart(r, path, "<", c[0], c[1])
		if r.failed != want {
			t.Errorf("end %q and part %q: failed is %v", c[0], c[1], r.failed)
		}
	}
}
