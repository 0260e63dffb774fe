package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firnlog/firn/cmd/firn/cli"
)

func TestARestoreSaysWhatIsWrong(t *testing.T) {
	dir := t.TempDir()
	store := "file://" + filepath.Join(dir, "store")
	used := filepath.Join(dir, "used")
	if err := os.MkdirAll(filepath.Join(used, "metadata", "raft"), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		args   string
		status int
		want   string
	}{
		{"restore --store " + store + " --data-dir " + filepath.Join(dir, "new"), cli.ExitFailed, "no cluster found in this store"},
		{"restore --store " + store + " --data-dir " + used, cli.ExitFailed, "contains data"},
		{"restore --store " + store + " --cluster 00112233445566778899aabbccddeeff --data-dir " + filepath.Join(dir, "new"),
			cli.ExitFailed, "no readable checkpoint"},
		{"restore --dry-run --data-dir " + filepath.Join(dir, "new"), cli.ExitFailed, "--store URL"},
		{"restore --data-dir " + filepath.Join(dir, "new"), cli.ExitFailed, "--store URL"},
		{"restore --cluster x", cli.ExitUsage, "--cluster"},
		{"restore --take-over x", cli.ExitUsage, "--take-over"},
		{"restore --rewind-groups soon", cli.ExitUsage, "--rewind-groups"},
		{"restore --skip-check", cli.ExitUsage, "add --allow-damaged to accept that"},
		{"restore --offset-gap 0", cli.ExitUsage, "for no gap, use --reuse-offsets"},
		{"restore --offset-gap -5", cli.ExitUsage, "not between 1 and 1073741824"},
		{"restore --offset-gap 1073741825", cli.ExitUsage, "not between 1 and 1073741824"},
		{"restore --offset-gap many", cli.ExitUsage, "--offset-gap"},
		{"restore --offset-gap 5 --reuse-offsets", cli.ExitUsage, "mutually exclusive"},
		{"restore topic", cli.ExitUsage, "firn restore"},
		{"restore --store ftp://x --data-dir " + filepath.Join(dir, "new"), cli.ExitFailed, "not an object store URL"},
	} {
		got := firn(t, "", strings.Fields(test.args)...)
		if got.status != test.status || !strings.Contains(got.err, test.want) {
			t.Errorf("%s: status %d, %q; want %d, %q", test.args, got.status, got.err, test.status, test.want)
		}
	}
	if entries, err := os.ReadDir(filepath.Join(dir, "new")); err == nil {
		t.Errorf("what has failed has left %v", entries)
	}
}
