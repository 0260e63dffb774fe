package lint

import (
	"cmp"
	"path"
	"slices"
	"strings"
	"testing"
)

const modulePath = "github.com/firnlog/firn"

// importRow is a row of the table; each field holds patterns, separated by spaces. The first row that fits a package
// is the one that counts.
type importRow struct {
	packages string // of ours
	may      string // of ours, besides internal/...
	testsMay string // of ours, in tests on top of that
	never    string // import paths, with all below them, that would show that a job has crept in; tests are free
}

// screens is what the packages that serve the JSON API have in common.
const screens = "admin/call admin/survey admin/view broker/auth/... metastore/image"

// imports says who may import whom. Paths are below the module's, "." is the root;
// "x/..." is x and everything below it. A package without a row may not exist: a new one gets its row here first.
//
// Everybody may import internal/..., which is vocabulary and substrate; it imports nothing else of ours.
var imports = []importRow{
	{packages: "internal/kafka", never: modulePath + " net os"},
	{packages: "internal/verdict", never: pebbleAndRaft + " " + buckets + " net os sync log/slog"},
	{packages: "internal/epochs", never: pebbleAndRaft + " " + buckets + " net os time sync log/slog"},
	{
		packages: "internal/query/records", // for commands and for services: files, flags and terminals are the caller's
		never:    pebbleAndRaft + " " + buckets + " net net/http os github.com/spf13 github.com/mattn/go-isatty",
	},
	{
		packages: "internal/schema/format internal/schema/avroschema internal/schema/protoschema " +
			"internal/schema/jsonschema internal/schema/compat internal/schema/jsontree internal/schema/subjectname",
		never: pebbleAndRaft + " " + buckets + " net/http os time " + modulePath + "/internal/network",
	},
	{packages: "internal/testing/lint", testsMay: "broker/wire node/config"}, // the docs list the APIs and the settings
	{packages: "internal/...", never: pebbleAndRaft + " " + buckets},

	{packages: "metastore/command", may: "metastore/image", never: pebbleAndRaft + " time"},
	{packages: "metastore/image", testsMay: "metastore/image/imagetest", never: pebbleAndRaft + " time"},
	{packages: "metastore/image/imagetest", may: "metastore/command metastore/image"},
	{packages: "metastore/state", never: raftLibrary},
	{packages: "metastore/raftlog", may: "metastore/state"},
	{packages: "metastore/controller", may: "metastore/command metastore/image", never: pebbleAndRaft + " time"},
	{packages: "metastore/peer", never: "github.com/cockroachdb/pebble"},
	{packages: "metastore/quorum", never: pebbleAndRaft + " net time"},
	{packages: "metastore", may: "metastore/..."},

	{packages: "broker/record broker/record/greedy", may: "broker/record/greedy", never: "net os " + modulePath + "/internal/network"},
	{packages: "broker/record/selector", may: "broker/record", never: pebbleAndRaft + " " + buckets + " net os"},
	{packages: "broker/wire", may: "broker/record", never: "net/http os"},
	{packages: "broker/storage", may: "broker/record", never: pebbleAndRaft + " " + buckets + " net os"},
	{packages: "broker/auth/acl", may: "broker/auth/audit metastore/image", testsMay: "broker/api/apitest", never: pebbleAndRaft + " os time"},
	{packages: "broker/auth/audit", never: pebbleAndRaft + " os"},
	{packages: "broker/quota", may: "metastore/image", never: pebbleAndRaft + " net/http os"},
	{packages: "broker/purgatory", never: "net os"},
	{packages: "broker/coordinator", may: "broker/record", never: pebbleAndRaft + " net os"},
	{
		packages: "broker/group/...", may: "broker/record broker/coordinator broker/group/...",
		never: pebbleAndRaft + " net os",
	},
	{packages: "broker/txn", may: "broker/record broker/coordinator", never: pebbleAndRaft + " net os"},
	{packages: "broker/registry", never: pebbleAndRaft + " net os time log/slog"},
	{
		packages: "cluster/schemas",
		may:      "broker/record broker/registry broker/replica metastore/command metastore/controller metastore/image",
		never:    pebbleAndRaft + " " + buckets + " os",
	},
	{
		packages: "admin/registry", may: "admin/call admin/view broker/auth/acl broker/registry metastore/image",
		testsMay: "table/export", never: pebbleAndRaft + " os",
	},
	{packages: "admin/metrics", may: "broker/group broker/replica metastore/image", never: pebbleAndRaft + " net os"},
	{packages: "broker/replica/insync", may: "metastore/command", never: pebbleAndRaft + " net os sync log/slog"},
	{
		packages: "broker/replica", testsMay: "metastore/image/imagetest",
		may: "broker/replica/insync broker/storage broker/record broker/purgatory broker/quota broker/wire " +
			"metastore/image metastore/command",
		never: pebbleAndRaft + " " + buckets + " net os",
	},
	{packages: "broker/share/window", never: pebbleAndRaft + " net os sync log/slog"},
	{
		packages: "broker/share", may: "broker/share/window broker/record broker/replica broker/storage metastore/image",
		never: pebbleAndRaft + " " + buckets + " net os",
	},
	{packages: "broker/fetcher", may: "broker/replica broker/storage broker/wire", never: pebbleAndRaft + " net os"},
	{
		packages: "broker/api",
		may: "broker/quota broker/replica broker/coordinator broker/group/... broker/txn broker/wire broker/record " +
			"broker/auth/... broker/share/... metastore/image metastore/command",
		// Its tests answer real requests on a real metastore and real logs.
		testsMay: "broker/api/apitest broker/storage metastore metastore/image/imagetest metastore/state metastore/controller node/base node/config node/lifecycle",
		never:    pebbleAndRaft + " " + buckets + " os",
	},
	{packages: "broker/auth/login", may: "broker/auth/audit broker/wire metastore/command metastore/image", never: pebbleAndRaft},
	{
		packages: "broker/server", may: "broker/auth/login broker/wire broker/record",
		testsMay: "metastore/image", // which has the users
		never:    pebbleAndRaft + " net/http",
	},
	{packages: "broker/api/apitest", may: "broker/record"},
	{packages: "admin/console"}, // files; the page itself knows nothing but the JSON API
	{packages: "admin/console/typegen", may: "admin/view/syntax"},
	{packages: "admin/view/syntax", never: "net"},
	{packages: "admin/view", never: "net net/http os"},
	{packages: "admin/search", may: "broker/record/... metastore/image metastore/command", never: pebbleAndRaft + " net os"},
	{
		packages: "admin/messages",
		may: "admin/call admin/view broker/auth/acl broker/record/... admin/search metastore/image " +
			"metastore/command tiering/manifest",
		never: pebbleAndRaft + " os",
	},
	{packages: "admin/call", may: "admin/view broker/auth/acl broker/auth/audit metastore/image", never: "os"},
	{
		packages: "admin/survey",
		may: "broker/auth/audit broker/group broker/quota broker/replica broker/storage metastore/command metastore/image " +
			"admin/health admin/metrics admin/view broker/share broker/fetcher compaction tiering tiering/checkpoint tiering/manifest " +
			"tiering/backup tiering/owner tiering/verify cluster/tables",
		never: pebbleAndRaft + " " + buckets + " net os",
	},
	{
		packages: "admin/history",
		may: screens + " broker/replica metastore/command retention tiering tiering/manifest tiering/segment " +
			"tiering/indexer tiering/merge tiering/verify",
		testsMay: "broker/storage",
		never:    pebbleAndRaft + " " + buckets + " os",
	},
	{
		packages: "admin/routes",
		may: screens + " admin/health admin/hidden cluster/link cluster/link/check cluster/tables compaction " +
			"metastore/command table/exclude tiering/attach tiering/checkpoint tiering/erase/... tiering/objectstore " +
			"tiering/objectstore/open tiering/restore",
		never: pebbleAndRaft + " " + buckets + " os",
	},
	{
		packages: "admin", // the listener: the routes of the JSON API are handed in
		may:      "admin/call admin/view broker/auth/... metastore/image",
		never:    pebbleAndRaft + " " + buckets,
	},

	{packages: "cluster/balance/...", never: pebbleAndRaft + " " + buckets + " net os log/slog"},
	{packages: "retention", may: "broker/storage", never: pebbleAndRaft + " " + buckets + " os"},
	{
		packages: "compaction", may: "broker/storage broker/record",
		never: pebbleAndRaft + " " + buckets + " net os",
	},

	{packages: "tiering/objectstore", never: pebbleAndRaft + " " + buckets},
	{packages: "tiering/objectstore/objectstoretest", may: "tiering/objectstore"},
	{packages: "tiering/objectstore/open", may: "tiering/objectstore/...", never: pebbleAndRaft + " " + buckets},
	{
		packages: "tiering/objectstore/...", may: "tiering/objectstore tiering/objectstore/remote",
		testsMay: "tiering/objectstore/...", never: pebbleAndRaft,
	},
	{packages: "table/archive", may: "tiering/objectstore tiering/objectstore/open", never: pebbleAndRaft + " " + buckets + " github.com/spf13"},
	{packages: "table/columns", never: "github.com/parquet-go net os"},
	{packages: "table/rowfile", may: "table/columns table/typed", never: "net github.com/spf13"},
	{
		packages: "table/catalog/...", may: "table/catalog/... table/iceberg tiering/objectstore tiering/objectstore/gcs tiering/objectstore/open",
		never: pebbleAndRaft + " github.com/parquet-go github.com/spf13",
	},
	{packages: "table/parquetfile", may: "table/columns", never: "net os"},
	{packages: "table/connect", may: "table/columns", never: "github.com/parquet-go net os"},
	{packages: "table/typed", may: "table/columns table/connect", testsMay: "table/parquetfile table/rowfile table/typed/typedtest", never: "github.com/parquet-go net os"},
	{packages: "table/exclude", may: "table/columns table/connect table/typed", never: "github.com/parquet-go net os"},
	{
		packages: "table/source", may: "broker/record tiering/bulk tiering/segment", testsMay: "tiering/objectstore",
		never: pebbleAndRaft + " " + buckets + " net os",
	},
	{packages: "table/spill", never: "github.com/parquet-go net os"},
	{
		packages: "table/rewrite", never: pebbleAndRaft + " " + buckets + " net os",
		may: "table/columns table/datafile table/iceberg table/parquetfile table/spill tiering/objectstore",
	},
	{
		packages: "table/...", may: "table/... broker/record/... tiering/bulk tiering/objectstore tiering/segment",
		testsMay: "integration/bench/bare",
		never:    pebbleAndRaft + " " + buckets + " github.com/parquet-go net os",
	},
	{
		packages: "tiering/attach", may: "metastore/command metastore/controller metastore/image tiering/...",
		never: pebbleAndRaft + " " + buckets + " net os",
	},
	{
		packages: "tiering/...",
		may:      "broker/storage broker/record/... metastore/image metastore/command tiering/...",
		// Its tests copy real logs, by commits of a real metastore, and have the real cleaner rewrite what they copied.
		testsMay: "metastore metastore/image/imagetest metastore/quorum metastore/state compaction",
		never:    pebbleAndRaft + " " + buckets + " net os",
	},

	{
		packages: "node/config",
		may: "broker/auth/... broker/fetcher broker/quota broker/group/... broker/record broker/server broker/txn compaction " +
			"cluster/rebalance",
		never: pebbleAndRaft + " " + buckets,
	},
	{packages: "admin/hidden", may: "admin/survey metastore/command metastore/image tiering/manifest", never: pebbleAndRaft},
	{packages: "admin/health", may: "admin/view metastore/command metastore/image", never: pebbleAndRaft + " net os sync"},
	{packages: "node/lifecycle", never: pebbleAndRaft + " " + buckets + " net os"},
	{
		packages: "node/coordination",
		may: "node/config broker/api broker/coordinator broker/group/... broker/record broker/replica broker/txn " +
			"broker/wire metastore/command metastore/image metastore/state tiering/backup tiering/checkpoint",
		never: pebbleAndRaft + " " + buckets + " net os",
	},
	{
		packages: "node/upkeep",
		may: "broker/record broker/replica broker/storage compaction retention metastore/command metastore/image " +
			"tiering/manifest tiering/merge tiering/repair tiering/rewrite",
		never: pebbleAndRaft + " " + buckets + " net os",
	},
	{
		packages: "node/upgrade", may: "metastore metastore/command metastore/image",
		testsMay: "metastore/quorum metastore/state", // with several real metastores
		never:    pebbleAndRaft + " " + buckets + " net os",
	},
	{
		packages: "node/base",
		may: "node/channel node/config node/lifecycle node/upgrade metastore/... broker/auth/... broker/storage " +
			"broker/replica",
		never: buckets + " net os", // a node that only keeps metadata has it, too
	},
	{
		packages: "cluster/registration",
		may:      "metastore metastore/command metastore/controller metastore/image metastore/peer",
		testsMay: "metastore/quorum metastore/state", // with several real metastores
		never:    pebbleAndRaft + " " + buckets + " net os",
	},
	{
		packages: "node/selfcheck", may: "metastore/command metastore/controller metastore/image",
		never: pebbleAndRaft + " " + buckets + " net os",
	},
	{packages: "node/channel", may: "node/config broker/auth/... broker/wire", never: pebbleAndRaft + " " + buckets},
	{
		packages: "cluster/link/groups", may: "broker/group cluster/link cluster/link/source metastore/image",
		never: pebbleAndRaft + " " + buckets + " net os",
	},
	{packages: "cluster/link/source", may: "broker/record", testsMay: "broker/wire", never: pebbleAndRaft + " " + buckets},
	{packages: "cluster/tables", may: "metastore/command metastore/image", never: pebbleAndRaft + " " + buckets + " os"},
	{
		packages: "cluster/link", testsMay: "metastore/image/imagetest", never: pebbleAndRaft + " " + buckets + " net os",
		may: "broker/auth/acl broker/record cluster/link/source metastore/command metastore/controller metastore/image",
	},
	{
		packages: "cluster/link/check", never: pebbleAndRaft + " " + buckets + " net os",
		may: "broker/record broker/registry broker/storage cluster/link cluster/link/source metastore/command metastore/image",
	},
	{packages: "cluster/peers", may: "broker/wire metastore/image", never: pebbleAndRaft + " " + buckets},
	{
		packages: "cluster/link/copier", never: pebbleAndRaft + " " + buckets + " net os",
		may: "broker/fetcher broker/record broker/replica broker/storage cluster/link cluster/link/source metastore/command metastore/image",
	},
	{
		packages: "cluster/rebalance",
		may:      "broker/replica cluster/balance/... metastore/command metastore/controller metastore/image",
		never:    pebbleAndRaft + " " + buckets + " net os",
	},
	// What puts a node together knows every part.
	{
		packages: "node", may: "node/... admin/... cluster/... broker/... metastore/... compaction retention tiering/...",
		testsMay: "integration/crowd", never: modulePath + "/table",
	},
	{
		packages: "node/restore",
		may: "node node/base node/config node/lifecycle broker/storage metastore metastore/command metastore/image " +
			"metastore/state node/channel tiering/backup tiering/checkpoint tiering/convert " +
			"tiering/objectstore tiering/owner tiering/restore node/upgrade",
		never: pebbleAndRaft + " " + buckets + " os",
	},
	{
		packages: "node/transfer", may: "node/base node/config broker/storage tiering/checkpoint tiering/objectstore",
		testsMay: "tiering/objectstore/open node metastore/command",
		never:    pebbleAndRaft + " " + buckets + " net os",
	},
	{packages: ".", may: "node node/config node/restore", testsMay: "firntest"},
	{packages: "firntest", may: "."},
	{packages: "cmd/firn/httpapi", may: "admin/view"},
	{packages: "cmd/firn/schemas", may: "cmd/firn/cli"},
	{packages: "cmd/firn/diagnose", may: "cmd/firn/cli cmd/firn/httpapi admin/view"},
	{packages: "cmd/firn/profile", may: "cmd/firn/cli"},
	{packages: "cmd/firn/security", may: "cmd/firn/cli broker/auth/acl broker/auth/audit broker/auth/login"},
	{packages: "cmd/firn/cli", may: "cmd/firn/httpapi"}, // what the commands have in common
	{packages: "cmd/firn/group", may: "cmd/firn/cli cmd/firn/topic"},
	{packages: "cmd/firn/produce", may: "cmd/firn/cli"},
	{
		packages: "cmd/firn/reader",
		may: "cmd/firn/cli cmd/firn/httpapi admin/view broker/record/... metastore/command table/source " +
			"tiering/backup tiering/checkpoint tiering/bulk tiering/objectstore tiering/objectstore/open",
		never: pebbleAndRaft + " " + buckets,
	},
	{packages: "cmd/firn/scan", may: "broker/record/... table/source table/spill"},
	{
		packages: "cmd/firn/consume",
		may: "cmd/firn/cli cmd/firn/reader cmd/firn/scan admin/view broker/record/selector table/source " +
			"tiering/bulk tiering/objectstore tiering/objectstore/open",
		testsMay: ". metastore/command", // they read what a node has uploaded
		never:    pebbleAndRaft + " " + buckets,
	},
	{
		packages: "cmd/firn/export/...",
		may: "cluster/tables cmd/firn/cli cmd/firn/reader cmd/firn/httpapi admin/view " +
			"table/... tiering/bulk tiering/checkpoint tiering/erase/keylist tiering/objectstore tiering/objectstore/open",
		testsMay: ". firntest cmd/firn/consume",
		never:    pebbleAndRaft + " " + buckets + " github.com/parquet-go",
	},
	{packages: "cmd/firn/table", may: "cmd/firn/cli cmd/firn/topic admin/view"},
	{packages: "cmd/firn/topic", may: "cmd/firn/cli admin/view"},
	{
		packages: "cmd/firn/importer", may: "table/archive table/rowfile cmd/firn/cli cmd/firn/produce cmd/firn/topic",
		testsMay: ". firntest cmd/firn/consume cmd/firn/group cmd/firn/schemas tiering/objectstore tiering/objectstore/objectstoretest",
	},
	{
		packages: "cmd/firn/replay",
		may: "broker/record/... table/source cmd/firn/cli cmd/firn/reader cmd/firn/importer " +
			"cmd/firn/group cmd/firn/produce cmd/firn/topic cmd/firn/scan",
		testsMay: ". firntest cmd/firn/schemas cmd/firn/consume cmd/firn/export",
	},
	{packages: "cmd/firn/reassign", may: "cmd/firn/cli cluster/balance/..."},
	{packages: "cmd/firn/broker", may: "admin/view cmd/firn/cli cmd/firn/reassign cmd/firn/topic cluster/balance"},
	{packages: "cmd/firn/txn", may: "cmd/firn/cli"},
	{packages: "cmd/firn/cluster", may: "cmd/firn/cli admin/view"},
	{packages: "cmd/firn/erase", may: "cmd/firn/cli cmd/firn/httpapi admin/view tiering/erase/keylist"},
	{packages: "cmd/firn/link", may: "cmd/firn/cli admin/view"},
	{packages: "cmd/firn/undo", may: "cmd/firn/cli cmd/firn/topic admin/view"},
	{packages: "cmd/firn/tier", may: "cmd/firn/cli admin/view"},
	{
		packages: "cmd/firn/logfiles",
		may: "cmd/firn/cli broker/auth/login broker/storage metastore/command tiering/backup " +
			"tiering/objectstore tiering/segment tiering/manifest tiering/checkpoint tiering/objectstore/open", // without a broker
		never: pebbleAndRaft + " " + buckets,
	},
	{
		packages: "cmd/firn/node",
		may: ". admin/console cmd/firn/cli cmd/firn/export/worker cmd/firn/demo cmd/firn/httpapi " +
			"cmd/firn/importer cmd/firn/schemas cmd/firn/topic node/config " + // --seed, and the variables that firn dev ignores
			"node/restore node/transfer tiering/objectstore tiering/objectstore/open tiering/owner", // firn tier copy and adopt, which no Go program needs
		never: pebbleAndRaft + " " + buckets,
	},
	{ // a client, whatever node it is shown
		packages: "cmd/firn/demo",
		may:      "cmd/firn/cli cmd/firn/httpapi admin/view table/catalog table/export table/source tiering/objectstore",
	},
	{
		packages: "cmd/firn/bench",
		may:      "cmd/firn/cli cmd/firn/bench/load cmd/firn/demo cmd/firn/produce cmd/firn/consume cmd/firn/topic",
	},
	{packages: "cmd/firn/bench/load", testsMay: "."}, // a client, whatever clusters it is shown
	{
		packages: "cmd/firn",
		may:      "cmd/firn/...",
		// Its tests give whole command lines and judge what these leave on the disk and in the bucket.
		testsMay: ". admin/view broker/record cluster/registration metastore/command tiering/manifest tiering/segment " +
			"table/catalog/catalogtest",
		never: pebbleAndRaft + " " + buckets,
	},
	{
		packages: "integration/testbed",
		may: ". node node/restore admin/... table/... cluster/registration broker/... metastore/... tiering/... " +
			"integration/machine cmd/firn/export/worker",
	},
	{
		packages: "integration/...",
		may:      "firntest . node admin/... table/... broker/... metastore/... compaction retention tiering/... integration/... cmd/firn/httpapi",
		testsMay: "cluster/registration cluster/link/... cmd/firn/export/worker cmd/firn/importer cmd/firn/logfiles " +
			"cmd/firn/cli cmd/firn/consume cmd/firn/replay node/restore node/transfer",
	},
}

const (
	raftLibrary   = "github.com/hashicorp/raft"
	pebbleAndRaft = raftLibrary + " github.com/cockroachdb/pebble"
	buckets       = "github.com/aws github.com/minio/minio-go github.com/Azure golang.org/x/oauth2/google" // SDKs of object stores
)

// layers lists the top-level directories. Each may import only itself and those in later rows.
var layers = []string{
	"integration", "cmd", "firntest", ".", "node", "admin", "table", "cluster", "tiering compaction retention", "broker",
	"metastore", "internal",
}

func layerOf(directory string) int {
	top, _, _ := strings.Cut(directory, "/")
	return slices.IndexFunc(layers, func(layer string) bool { return slices.Contains(strings.Fields(layer), top) })
}

func TestTopLevelDirectoriesImportOnlyLowerLayers(t *testing.T) {
	t.Chdir(root)
	for _, file := range sourceFiles(t) {
		own := layerOf(file.folder)
		if own < 0 && !file.isTest {
			t.Errorf("%s: add its top-level directory to layers in imports_test.go", file.name)
		}
		for _, imported := range file.imports() {
			rest, ours := strings.CutPrefix(imported, modulePath)
			if ours && !file.isTest && layerOf(path.Clean("./"+rest)) < own {
				t.Errorf("%s must not import %s, which is in a higher layer", file.name, imported)
			}
		}
	}
}

func TestPackagesImportOnlyWhatTheTableAllows(t *testing.T) {
	t.Chdir(root)
	used := map[string]bool{}
	for _, file := range sourceFiles(t) {
		place := slices.IndexFunc(imports, func(r importRow) bool { return matches(r.packages, file.folder) })
		if place < 0 {
			t.Errorf("%s: package %q has no row in the table of imports_test.go", file.name, file.folder)
			continue
		}
		row := imports[place]
		used[row.packages] = true
		for _, imported := range file.imports() {
			if !row.allows(imported, file.isTest) {
				t.Errorf("%s must not import %s", file.name, imported)
			}
		}
	}
	for _, row := range imports {
		if !used[row.packages] {
			t.Errorf("the table has a row for %q, which has no Go files", row.packages)
		}
	}
}

// allows reports whether a file may import something.
func (r importRow) allows(imported string, isTest bool) bool {
	if !isTest && slices.ContainsFunc(strings.Fields(r.never), func(path string) bool {
		return imported == path || strings.HasPrefix(imported, path+"/")
	}) {
		return false
	}
	folder, ours := strings.CutPrefix(imported, modulePath)
	if !ours {
		return true
	}
	folder = cmp.Or(strings.TrimPrefix(folder, "/"), ".")
	return matches("internal/... "+r.packages+" "+r.may, folder) ||
		isTest && matches("tiering/objectstore/objectstoretest "+r.testsMay, folder)
}

// matches reports whether a folder is meant by one of several patterns.
func matches(patterns, folder string) bool {
	for _, pattern := range strings.Fields(patterns) {
		below, found := strings.CutSuffix(pattern, "/...")
		if pattern == folder || found && (folder == below || strings.HasPrefix(folder, below+"/")) {
			return true
		}
	}
	return false
}
