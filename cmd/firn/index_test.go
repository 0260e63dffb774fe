package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firnlog/firn/admin/view"
)

func TestAlterSaysWhatIndexingDownloadsAndCommandsUseTheIndex(t *testing.T) {
	t.Parallel()
	var s shell
	s.broker, s.http = startNode(t)
	s.ok(t, "", "topic create orders -c remote.storage.enable=true -c firn.remote.pack=false")
	s.ok(t, "", "topic create local")
	var lines strings.Builder
	for n := range 5000 {
		fmt.Fprintf(&lines, "%d:%01000d\n", n, n)
	}
	s.ok(t, lines.String(), "produce orders -K :")
	s.ok(t, "", "tier upload orders")
	s.expectWarning(t, "topic alter local -c firn.index=key", "firn.index has no effect")
	s.expectWarning(t, "topic alter orders -c firn.index=key", "indexing downloads up to 4.8 MiB")
	s.expectWarning(t, "topic alter orders -c firn.index=key")
	s.awaitOutput(t, "tier status orders", "Index of orders (key): covers 4.8 MiB of 4.8 MiB (100%), and takes 1")
	s.awaitOutput(t, "tier usage", "indexes take another 1")
	for _, line := range []string{"consume orders --key 4711", "consume orders --key 4711 --from-bucket"} {
		got := firn(t, "", s.args(line)...)
		if got.out != fmt.Sprintf("%01000d\n", 4711) || !strings.Contains(got.err, "of 5000 offsets; the index rules out") {
			t.Errorf("firn %s: %+v", line, got)
		}
	}
}

func TestAllReadersUseTheIndexOfAFieldUnlessASchemaChangesIt(t *testing.T) {
	t.Parallel()
	var s shell
	s.broker, s.http = startNode(t, "firn.registry.listener=127.0.0.1:0")
	s.ok(t, "", "topic create orders -c remote.storage.enable=true -c firn.remote.pack=false "+
		"-c firn.index=value:customer,value:currency")
	dir := t.TempDir()
	for version, field := range []string{"", `,{"name":"currency","type":"string","default":"USD"}`} {
		file := filepath.Join(dir, "order.avsc")
		text := `{"type":"record","name":"O","fields":[{"name":"customer","type":"long"},{"name":"pad","type":"string"}` + field + "]}"
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s.ok(t, "", "schema add orders-value "+file)
		var lines strings.Builder
		for n := range 2500 {
			fmt.Fprintf(&lines, `{"customer":%d,"pad":"%01000d"%s}`+"\n", 2500*version+n, n, []string{"", `,"currency":"EUR"`}[version])
		}
		s.ok(t, lines.String(), "produce orders --schema orders-value")
	}
	s.ok(t, "", "tier upload orders")
	s.awaitOutput(t, "tier status orders", "(100%)")
	s.ok(t, "", "topic create copy")
	const narrowed, few = "of 5000 offsets; the index rules out the others", "--where (customer)in[7,4711] "
	for line, want := range map[string]string{
		"consume orders --count " + few:                             "2\n",
		"consume orders --count --from-bucket " + few:               "2\n",
		`consume orders --count --where currency=="USD"`:            "2500\n",
		"replay orders --to copy " + few:                            "2 records",
		"export orders --schema registry --to " + dir + "/x " + few: "2 rows",
	} {
		if got := firn(t, "", s.args(line)...); got.status != 0 || !strings.Contains(got.out+got.err, want) ||
			!strings.Contains(got.err, narrowed) {
			t.Errorf("firn %s: %+v", line, got)
		}
	}
	response, err := http.Get("http://" + s.http + view.PathMessages + "/orders?start=oldest&where=customer%3D%3D4711")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if page, _ := io.ReadAll(response.Body); strings.Count(string(page), `"offset":`) != 1 || !strings.Contains(string(page), narrowed) {
		t.Errorf("the console gets %s", page)
	}
}
