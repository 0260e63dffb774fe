//go:build integration

package process

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestTheCommandsOfTheQuickstart runs the numbered steps of docs/quickstart.md, on free ports and with the tests' S3
// server in place of MinIO. To save time, restore points are more frequent, and it waits for one instead of sleeping.
func TestTheCommandsOfTheQuickstart(t *testing.T) {
	s3 := ServeS3(t, testBucket)
	kafka, web := FreeAddress(t), FreeAddress(t)
	commands := pageCommands(t, "quickstart.md", "1. ", "Clean up")
	for written, used := range map[string]string{
		"http://127.0.0.1:9000":                s3.Endpoint,
		"AWS_ACCESS_KEY_ID=firn":               "AWS_ACCESS_KEY_ID=" + s3AccessKey,
		"AWS_SECRET_ACCESS_KEY=firn-store-key": "AWS_SECRET_ACCESS_KEY=" + s3SecretKey,
		"firn healthcheck":                     "firn healthcheck --http " + web,
		"sleep 10":                             `until firn restore --dry-run --data-dir drill -f json | grep '"end_offset": *100,'; do sleep 0.2; done`,
	} {
		if !strings.Contains(commands, written) {
			t.Fatalf("the quickstart no longer contains %q", written)
		}
		commands = strings.ReplaceAll(commands, written, used)
	}
	run := runPage(t, commands, []string{
		"FIRN_LISTENERS=PLAINTEXT://" + kafka, "FIRN_BROKERS=" + kafka,
		"FIRN_HTTP_LISTENER=" + web, "FIRN_CLIENT_HTTP_URL=http://" + web, "AWS_EC2_METADATA_DISABLED=true",
		"FIRN_BACKUP_INTERVAL_MS=1000",
	}, "seq", "cmp")
	t.Log(run.printed)

	produced := run.read("orders.jsonl")
	if records := strings.Count(produced, "\n"); records != 1000 {
		t.Errorf("the quickstart produces %d records, want 1000", records)
	}
	for name, want := range map[string]string{
		"replayed.jsonl": produced, "restored.jsonl": produced + run.read("payments.jsonl"),
	} {
		if run.read(name) != want {
			t.Errorf("%s differs from the produced records", name)
		}
	}
	if !strings.Contains(run.printed, " of 1 partition from the backup.") || !strings.Contains(run.printed, "\nExact: ") {
		t.Error("the payments do not come from an exact restore of the backup")
	}
	if !strings.Contains(run.printed, " 0–1000 ") {
		t.Error("firn tier status does not show the remote offsets that the page describes")
	}
	if entries, _ := os.ReadDir(filepath.Join(s3.Dir, "history", "quickstart")); len(entries) == 0 {
		t.Error("the node does not use the S3 server")
	}
}
