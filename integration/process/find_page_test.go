//go:build integration

package process

import (
	"path/filepath"
	"testing"
)

func TestFindGuidePrintsWhatItShows(t *testing.T) {
	t.Parallel()
	flights, err := filepath.Abs("../../cmd/firn/demo/data/flights-2013-01.jsonl.gz")
	if err != nil {
		t.Fatal(err)
	}
	kafka, web := FreeAddress(t), FreeAddress(t)
	start := "firn serve 2>firn.log &\nuntil firn healthcheck --http " + web + " >/dev/null 2>&1; do sleep 0.1; done\n" +
		"firn topic create flights -p 1 -c remote.storage.enable=true -c retention.ms=-1 >/dev/null\n" +
		"firn import flights " + flights + " --key tail --time time >/dev/null"
	page := tutorial{steps: readPage(t, "guides/find.md") + "\n```sh\nkill %1; wait\n```"}
	page.replace(t, "scanning 38460 of", "scanning … of") // one block of the index, whose size depends on the batches
	followSteps(t, start, page.steps,
		[]string{"FIRN_LISTENERS=PLAINTEXT://" + kafka, "FIRN_BROKERS=" + kafka, "FIRN_HTTP_LISTENER=" + web})
}
