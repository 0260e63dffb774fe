package main

import (
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/httpapi"
	"github.com/firnlog/firn/metastore/command"
)

func TestConsumeWarnsOnlyOfTransactionsThatAreNotCommitted(t *testing.T) {
	t.Parallel()
	r := newWindowRig(t, command.Level10, "")
	r.transaction(kgo.TryCommit, windowEpoch, windowEpoch+1) // offsets 0 and 1
	r.transaction(kgo.TryAbort, windowEpoch+2)               // offset 3
	r.batch(r.plain, windowEpoch+3)
	r.must(httpapi.Client{Address: r.http}.Ask(t.Context(), http.MethodPost, view.PathHistory+"/t/seal", nil, &view.Done{}))
	bucket := " --from-bucket --http " + r.http
	r.await("the upload", func() bool { return firn(t, "", r.args("consume t -f %k"+bucket)...).out == "1234" })
	cases := map[string]bool{"-n 1 --group one": false, "-n 3 --group three": true}
	for flags, warns := range map[string]bool{
		"-o :3": false, "-n 1": false, "--key 1": false, "-o 4": false, "-n 3": true, "-o 3:4": true, "--key 3": true,
	} {
		cases[flags], cases[flags+bucket] = warns, warns
	}
	for flags, warns := range cases {
		got := firn(t, "", r.args("consume t "+flags)...)
		if got.status != 0 || got.out == "" || strings.Contains(got.err, "may be aborted") != warns {
			t.Errorf("%s: %+v", flags, got)
		}
	}
}

func TestConsumeAndExportAdviseUntilOnlyWhereItWorks(t *testing.T) {
	for line, advises := range map[string]bool{
		"consume t": true, "export t --to out": true, "consume t --group g": false, "consume t --share g": false,
		"export t --to out --every 1m": false, "export t --to out --iceberg --mode upsert": false,
	} {
		got := firn(t, "", strings.Fields(line+" --max-lateness 1m")...)
		if got.status != 2 || strings.Contains(got.err, "add --until") != advises || strings.Contains(got.err, "URL") {
			t.Errorf("%s: %+v", line, got)
		}
	}
}
