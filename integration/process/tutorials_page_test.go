//go:build integration

package process

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// duckDBStandIn runs the query of `duckdb -csv -c QUERY` with DuckDB's Python package, whose extensions are installed.
const duckDBStandIn = `duckdb() { "$PYTHON" -c '
import duckdb, glob, sys
duckdb.sql("set autoinstall_known_extensions = false; set enable_progress_bar = false")
for name in "avro", "iceberg":
    duckdb.load_extension(*glob.glob(f"{sys.prefix}/lib/**/{name}.duckdb_extension", recursive=True))
result = duckdb.sql(sys.argv[1])
for row in [result.columns, *result.fetchall()]:
    print(*row, sep=",")' "$3"; }
`

// composeStandIn runs the broker of the Compose file as a process. integration/containers runs the page with Docker.
const composeStandIn = `docker() {
	case "$*" in
	'compose up --wait')
		FIRN_OBJECT_STORE=$STORE firn serve --seed "$SEED_DIR" 2>>firn.log &
		until firn healthcheck --http "$FIRN_HTTP_LISTENER"; do sleep 0.2; done ;;
	'compose logs firn') cat firn.log ;;
	'compose kill firn' | 'compose down -v') kill -9 $!; wait $! || true ;;
	*) echo "no stand-in for docker $*" >&2; exit 1 ;;
	esac
}
`

// TestTutorialsPrintWhatTheyShow runs the tutorials with flights on free ports. They all get the flights in the same
// way, so that section runs only once.
func TestTutorialsPrintWhatTheyShow(t *testing.T) {
	preparation, _ := readTutorial(t, "keep-seven-years")
	flights := filepath.Join(followSteps(t, "", preparation, nil).dir, "flights.jsonl")
	for name, adapt := range map[string]func(*testing.T, *tutorial){
		"replay-an-hour": func(*testing.T, *tutorial) {},
		"keep-seven-years": func(t *testing.T, page *tutorial) {
			page.replace(t, "sleep 10", "until firn restore --dry-run 2>&1 | grep 0–27004 >/dev/null; do sleep 0.5; done")
		},
		"load-a-warehouse": func(t *testing.T, page *tutorial) {
			home := Program(t, "FIRN_ICEBERG", "../../.cache/iceberg")
			page.standIn, page.env = duckDBStandIn, []string{"PYTHON=" + filepath.Join(home, "bin", "python")}
		},
		"test-with-compose": func(t *testing.T, page *tutorial) {
			s3 := ServeS3(t, testBucket)
			page.standIn = composeStandIn
			page.env = append(s3.OwnerEnvironment(), "STORE=s3://history/firn?endpoint="+s3.Endpoint,
				"FIRN_BACKUP_INTERVAL_MS=1000") // uploads wait for the next restore point
			page.replace(t, "http://127.0.0.1:9000", s3.Endpoint)
			page.replace(t, "AWS_ACCESS_KEY_ID=firn", "AWS_ACCESS_KEY_ID="+s3AccessKey)
			page.replace(t, "AWS_SECRET_ACCESS_KEY=firn-store-key", "AWS_SECRET_ACCESS_KEY="+s3SecretKey)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			own, steps := readTutorial(t, name)
			if own != preparation {
				t.Fatal(`the section "Get the flights" differs from that of keep-seven-years.md`)
			}
			kafka, web := FreeAddress(t), FreeAddress(t)
			page := tutorial{steps: strings.ReplaceAll(steps, "firn healthcheck", "firn healthcheck --http "+web)}
			adapt(t, &page)
			followSteps(t, page.standIn+`cp "$FLIGHTS" .`, page.steps, append(page.env,
				"FLIGHTS="+flights, "FIRN_LISTENERS=PLAINTEXT://"+kafka, "FIRN_BROKERS="+kafka,
				"FIRN_HTTP_LISTENER="+web, "FIRN_CLIENT_HTTP_URL=http://"+web))
		})
	}
}

func TestTheTutorialOnARequestPrintsWhatItShows(t *testing.T) {
	t.Parallel()
	kafka, web := FreeAddress(t), FreeAddress(t)
	steps := strings.ReplaceAll(readPage(t, "tutorials/answer-a-request.md"), "firn healthcheck", "firn healthcheck --http "+web)
	followSteps(t, "", steps, []string{
		"FIRN_LISTENERS=PLAINTEXT://" + kafka, "FIRN_BROKERS=" + kafka, "FIRN_HTTP_LISTENER=" + web,
		"FIRN_CLIENT_HTTP_URL=http://" + web,
	})
}

// tutorial is the Markdown of a page's steps, with the shell function and the variables that they need in a test.
type tutorial struct {
	steps, standIn string
	env            []string
}

func (page *tutorial) replace(t *testing.T, written, used string) {
	t.Helper()
	if !strings.Contains(page.steps, written) {
		t.Fatalf("the tutorial no longer contains %q", written)
	}
	page.steps = strings.ReplaceAll(page.steps, written, used)
}

// readTutorial returns the section of a page that gets the flights, and the rest of the page.
func readTutorial(t *testing.T, name string) (preparation, steps string) {
	t.Helper()
	_, sections, _ := strings.Cut(readPage(t, "tutorials/"+name+".md"), "\n## Get the flights")
	preparation, steps, found := strings.Cut(sections, "\n## 1. ")
	if !found {
		t.Fatalf(`%s has no section "Get the flights" followed by a step 1`, name)
	}
	return preparation, steps
}

// followSteps runs setup and then the sh blocks of steps in one shell. Each block must print the text block that
// directly follows it, if it has one.
func followSteps(t *testing.T, setup, steps string, env []string) pageRun {
	t.Helper()
	const separator = "--- end of block ---"
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```(?:\n\n```text\n(.*?)```)?").FindAllStringSubmatch(steps, -1)
	commands, compared := []string{setup}, 0
	for _, block := range blocks {
		commands = append(commands, block[1], "echo "+separator)
	}
	// runPage's trap needs a job to kill, but a tutorial must have stopped its node.
	commands = append(commands, `test -z "$(jobs -pr)"`, "trap - EXIT")
	run := runPage(t, strings.Join(commands, "\n"), env, "cmp")
	printed := strings.Split(run.printed, separator)
	for i, block := range blocks {
		t.Logf("\n%s%s", block[1], printed[i])
		if shown := block[2]; shown != "" {
			compared++
			if !outputMatches(shown, printed[i]) {
				t.Errorf("but the page shows:\n%s", shown)
			}
		}
	}
	if shown := strings.Count(steps, "```text"); compared != shown || shown == 0 {
		t.Errorf("%d of %d text blocks directly follow an sh block", compared, shown)
	}
	return run
}

// outputMatches ignores white space, sizes, durations, cluster ids and today's times, but not the flights' times.
// In shown, … matches any text.
func outputMatches(shown, printed string) bool {
	varying := regexp.MustCompile(`[\d.]+ (?:[KM]iB|B|s)\b|\b[0-9a-f]{32}\b|\b20[2-9]\d-[\dT:-]+Z`)
	normalize := func(text string) string {
		return strings.Join(strings.Fields(varying.ReplaceAllString(text, "#")), " ")
	}
	pattern := regexp.MustCompile(` ?… ?`).ReplaceAllString(regexp.QuoteMeta(normalize(shown)), ".*")
	return regexp.MustCompile("^" + pattern + "$").MatchString(normalize(printed))
}
