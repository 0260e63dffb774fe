package archive

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/tiering/objectstore"
)

// writeTree creates files that contain their names in a new working directory, and returns that directory.
func writeTree(t *testing.T, names ...string) string {
	root := t.TempDir()
	t.Chdir(root)
	for _, name := range names {
		must(t, os.MkdirAll(filepath.Dir(name), 0o700))
		must(t, os.WriteFile(name, []byte(name), 0o600))
	}
	return root
}

func TestFindExpandsAlikeOnDiskAndInEachStore(t *testing.T) {
	tree := []string{"orders/a.csv", "orders/a.csv.rejected", "orders/_SUCCESS", "orders/.a.crc", "orders/_tmp/x.csv",
		"orders/y=1/b.csv", "orders/y=1/m=2/c.json", "orders/y=2/d.csv", "orders-old/e.csv", "_raw/f.csv", "g[1].csv", "g1.csv"}
	all := []string{"orders/a.csv", "orders/y=1/b.csv", "orders/y=1/m=2/c.json", "orders/y=2/d.csv"}
	cases := map[string][]string{
		"orders": all, "orders/": all, "orders/*": all, "orders/**": all, "orders/**/*": all,
		"orders/a.csv": all[:1], "orders/*.csv": all[:1], "orders/y=[2-9]": all[3:], "orders/y=*/": all[1:],
		"orders/**/*.csv": {all[0], all[1], all[3]}, "*/*/*/*.json": all[2:3],
		"ord*/*.csv": {"orders-old/e.csv", all[0]}, "_raw": {"_raw/f.csv"}, "orders/_SUCCESS": {"orders/_SUCCESS"},
		"g[1].csv": {"g[1].csv"}, "g[12].csv": {"g1.csv"},
	}
	failures := map[string]string{"orders/*.avro": "no files found", "orders/_*": "no files found", "orders/[a": "syntax error in pattern"}
	onEachStore(t, func(t *testing.T, w world) {
		w.putNames(tree...)
		for _, marker := range []string{"orders/", "orders/y=1/", "orders/y=2_$folder$", "orders"} {
			w.Put(marker, []byte{})
		}
		for arg, want := range cases {
			w.wantKeys(arg, want...)
		}
		for arg, want := range failures {
			w.wantFailure(arg, want)
		}
		w.wantFailure("order", w.scheme+"://archive/order: no files found")
		w.wantKeys("", "g1.csv", "g[1].csv", "orders", "orders-old/e.csv", all[0], all[1], all[2], all[3])
	})
	root := writeTree(t, tree...)
	for _, prefix := range []string{"", root + "/", "file://" + root + "/"} {
		var finder Finder
		for arg, want := range cases {
			files, _, err := finder.Find(t.Context(), prefix+arg)
			must(t, err)
			wantNames(t, prefix+arg, files, prefix, want...)
			wantContent(t, files[0], []byte(want[0]))
			remote, path := IsURL(prefix), filepath.Join(root, want[0])
			if remote {
				path = "file://" + path
			}
			if files[0].Path() != path || files[0].Remote() != remote {
				t.Errorf("%s: path %s, remote %t", prefix+arg, files[0].Path(), files[0].Remote())
			}
		}
		for arg, want := range failures {
			_, _, err := finder.Find(t.Context(), prefix+arg)
			wantError(t, err, want)
		}
	}
}

func TestFindNamesWhatItLeavesOut(t *testing.T) {
	tree := []string{"d/a.csv", "d/_day=1/b.csv", "d/_SUCCESS", "d/.old/c.csv", "d/.old/e/f.csv", "d/a.csv.rejected"}
	check := func(t *testing.T, finder *Finder, prefix string, url func(string) string) {
		for arg, want := range map[string]string{"d": "d/.old/ d/_SUCCESS d/a.csv.rejected", "d/**/*.csv": "d/.old/"} {
			files, _, err := finder.Find(t.Context(), url(arg))
			must(t, err)
			wantNames(t, arg, files, prefix, "d/_day=1/b.csv", "d/a.csv")
			if got := strings.ReplaceAll(strings.Join(finder.TakeSkipped(), " "), prefix, ""); got != want {
				t.Errorf("%s: skipped %s, want %s", arg, got, want)
			}
		}
		_, _, err := finder.Find(t.Context(), url("d/_S*"))
		wantError(t, err, "no files found", "skipped 1", "d/_SUCCESS")
	}
	on(t, "s3", func(t *testing.T, w world) {
		w.putNames(tree...)
		check(t, w.finder, "s3://archive/", func(key string) string { return w.URL("s3", key) })
	})
	root := writeTree(t, tree...) + "/"
	check(t, new(Finder), root, func(name string) string { return root + name })

	var finder Finder
	must(t, os.Symlink(root+"d", "d/_day=1/link"))
	_, _, err := finder.Find(t.Context(), "d/_day=1/**/*.csv")
	if got := finder.TakeSkipped(); err != nil || !slices.Equal(got, []string{"d/_day=1/link/"}) {
		t.Errorf("skipped %q, %v", got, err)
	}
}

func TestFindTakesTheKeysOfOtherPrograms(t *testing.T) {
	keys := []string{"t/a+b+0000.json", "t/ts=2020-01-01 00%3A00/x y", "t/100%/#1", "t/12:30/a&b;c@d", "t/größe/日本😀",
		"t/a%20b", "t/a b", "t/end./x."}
	onEachStore(t, func(t *testing.T, w world) {
		keys := append(slices.Clone(keys), "t//twice")
		w.putNames(keys...)
		for _, key := range keys {
			w.wantKeys(key, key)
			wantContent(t, w.find(key)[0], []byte(key))
			w.wantKeys(key+"*", key)
		}
		w.wantKeys("t/ts=2020-01-01 00%3A00", keys[1])
		w.wantKeys("t/gr%C3%B6%C3%9Fe/", keys[4])
		w.wantKeys("t/", slices.Sorted(slices.Values(keys))...)
		w.putNames("why?", "/leading")
		w.wantKeys("why%3F", "why?")
		wantContent(t, w.find("/lead*")[0], []byte("/leading"))
		w.Put("e/empty", []byte{})
		for _, arg := range []string{"e", "e/empty"} {
			file := w.find(arg)[0]
			wantContent(t, file, nil)
			if file.Path() != w.scheme+"://archive/e/empty" || !file.Remote() || file.ETag != w.find("e/*")[0].ETag {
				t.Errorf("%s: %s, ETag %q", arg, file.Path(), file.ETag)
			}
		}
	})
	root := "file://" + writeTree(t, keys...) + "/"
	for _, key := range keys {
		files, _, err := new(Finder).Find(t.Context(), root+key)
		must(t, err)
		wantContent(t, files[0], []byte(key))
	}
}

func TestFindNeedsFewPermissionsAndRequests(t *testing.T) {
	onEachStore(t, func(t *testing.T, w world) {
		w.putNames("a/b/one.parquet", "a/b/two.csv")
		var listed []string
		w.Reject = func(operation objectstore.Operation, key string) int {
			if operation == objectstore.OpList {
				listed = append(listed, key)
			}
			return 0
		}
		w.wantKeys("a/b/t*.csv", "a/b/two.csv")
		if usage := w.TakeUsage(); !slices.Equal(listed, []string{"a/b/t"}) || usage.Stats+usage.Gets > 0 {
			t.Errorf("listed %q: %+v", listed, usage)
		}
		w.Reject = func(operation objectstore.Operation, key string) int { // as S3 does without the permission to list
			if operation == objectstore.OpList || key != "a/b/one.parquet" {
				return http.StatusForbidden
			}
			return 0
		}
		wantContent(t, w.find("a/b/one.parquet")[0], []byte("a/b/one.parquet"))
		w.wantFailure("a/b", "403", "://archive/a/b")
		w.Reject = func(operation objectstore.Operation, key string) int {
			if operation == objectstore.OpStat || !strings.HasPrefix(key, "a/b/") {
				return http.StatusForbidden
			}
			return 0
		}
		w.wantKeys("a/b", "a/b/one.parquet", "a/b/two.csv")
	})
}

func TestFindSaysWhatToCorrectWithoutSecrets(t *testing.T) {
	onEachStore(t, func(t *testing.T, w world) {
		for _, key := range []string{"a", "a/", "a/*"} {
			_, _, err := w.finder.Find(t.Context(), strings.Replace(w.URL(w.scheme, key), "archive", "missing", 1))
			wantError(t, err, "://missing/"+key+": ", "; correct the ")
		}
		w.Reject = func(objectstore.Operation, string) int { return http.StatusForbidden }
		if w.scheme != "gs" { // which explains that it sends no token to a mock
			w.wantFailure("a/", "check the credentials", "list the bucket and read its objects")
		}
	})
	on(t, "s3", func(t *testing.T, w world) {
		for arg, want := range map[string]string{
			"s3://id:topsecret@archive/a":                  "must not contain credentials",
			"s3://id:topsecret/more?x@archive/a":           "must not contain credentials",
			"s3://topsecret@archive/a":                     "must not contain credentials",
			"s3://archive/a?X-Amz-Signature=topsecret":     "unknown parameter",
			"azure://archive/a?account=test&sig=topsecret": "unknown parameter",
			"s3://archive/a?topsecret":                     "question mark",
			"https://example.invalid/a?token=topsecret":    "not an object store URL",
			"file://relative/a":                            "three slashes",
			"file:///a?b=topsecret":                        "no options",
			"s3:///a":                                      "has no bucket",
		} {
			_, _, err := w.finder.Find(t.Context(), arg)
			wantError(t, err, want)
		}
	})
}

func TestFindRefusesManagedTables(t *testing.T) {
	tree := []string{"lake/plain/metadata/notes.json", "lake/plain/d=1/part-0.parquet"}
	tables := map[string]string{"lake/delta": delta, "lake/hudi": hudi, "lake/iceberg": iceberg}
	for table := range tables {
		tree = append(tree, table+"/d=1/part-0.parquet")
	}
	tree = append(tree, "lake/delta/_delta_log/0.json", "lake/hudi/.hoodie/hoodie.properties", "lake/iceberg/metadata/v1.metadata.json")
	check := func(t *testing.T, find func(arg string) (string, error)) {
		for table, format := range tables {
			want := table + " is a table in " + format + " format"
			for _, arg := range []string{table, table + "/d=1/", table + "/d=*/part*", table + "/d=1/part*", table[:7] + "*"} {
				_, err := find(arg)
				wantError(t, err, want, "DuckDB")
			}
			if warning, err := find(table + "/d=1/part-0.parquet"); err != nil || !strings.Contains(warning, want) {
				t.Errorf("a file of %s: %q, %v", table, warning, err)
			}
		}
		if warning, err := find("lake/p*"); warning != "" || err != nil {
			t.Errorf("plain files: %q, %v", warning, err)
		}
	}
	onEachStore(t, func(t *testing.T, w world) {
		w.putNames(tree...)
		w.Put("lake/delta/_delta_log/", []byte{})
		check(t, func(arg string) (string, error) {
			finder := Finder{transport: w.Archive}
			defer finder.Close()
			_, warning, err := finder.Find(t.Context(), w.URL(w.scheme, arg))
			return warning, err
		})
		for i := range 500 {
			w.putNames(fmt.Sprintf("many/d=%d/x.parquet", i))
		}
		w.TakeUsage()
		if files, usage := w.find("many/"), w.TakeUsage(); len(files) != 500 || usage.Lists != 1+3 {
			t.Errorf("%d files: %+v", len(files), usage)
		}
	})
	for _, prefix := range []string{"", "file://" + writeTree(t, tree...) + "/"} {
		check(t, func(arg string) (string, error) {
			_, warning, err := new(Finder).Find(t.Context(), prefix+arg)
			return warning, err
		})
	}
}

func TestFindKeepsLittleMemoryForEachFile(t *testing.T) {
	on(t, "s3", func(t *testing.T, w world) {
		const count = 20_000
		for i := range count {
			w.Put(fmt.Sprintf("topics/orders/year=2020/month=01/day=01/hour=00/orders+3+%010d.json.gz", i), []byte("x"))
		}
		w.find("topics/orders/year=2020/month=01/day=01/hour=00/orders+3+0000000000*")
		before := heapBytes()
		files := w.find("topics/")
		if each := (heapBytes() - before) / count; len(files) != count || each > 300 {
			t.Errorf("%d files of %d bytes each", len(files), each)
		}
		runtime.KeepAlive(files)
	})
}

func heapBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}
