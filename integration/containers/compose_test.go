//go:build integration && long && linux

package containers

import (
	"strings"
	"testing"
)

func TestLongTheQuickstartCleansUpAfterItself(t *testing.T) {
	cleanUp(t)
	sh(t, "docker compose build minio")
	t.Setenv("GOBIN", t.TempDir())
	output := sh(t, "PATH=$GOBIN:$PATH\n"+strings.Join(examples(t, "quickstart.md", "sh"), "")+`test ! -e "$scratch"`)
	if !strings.Contains(output, "replay matches") || !strings.Contains(output, "restore matches") {
		t.Error(output)
	}
	expectNothingLeft(t)
}

func TestLongTheComposeTutorialCleansUpAfterItself(t *testing.T) {
	cleanUp(t)
	sh(t, "docker compose build")
	t.Setenv("EMPTY", t.TempDir())
	blocks := examples(t, "tutorials/test-with-compose.md", "sh")
	output := sh(t, blocks[0]+"cd \"$EMPTY\"\n"+strings.Join(blocks[1:], ""))
	if !strings.Contains(output, "the results match\n0\n") || !strings.Contains(output, "the bucket matches") {
		t.Error(output)
	}
	expectNothingLeft(t)
}

func TestLongEveryProfileReplaysFromItsStore(t *testing.T) {
	t.Setenv("COMPOSE_FILE", "docker-compose.yml:integration/containers/testdata/retention.yml")
	for _, profile := range []string{"minio", "versitygw", "seaweedfs", "cluster", "cluster-versitygw", "cluster-seaweedfs"} {
		t.Run(profile, func(t *testing.T) {
			cleanUp(t)
			broker, count := "firn", "1"
			if strings.HasPrefix(profile, "cluster") {
				broker, count = "firn-1", "3"
			}
			sh(t, "COMPOSE_PROFILES="+profile+" docker compose up --wait")
			expect(t, "kcat -b 127.0.0.1:9092 -L", count+" brokers")
			roundTrip(t, "127.0.0.1:9092")
			expectConsoleAndRegistry(t)
			sh(t, `
				firn topic create old -p 1 -c local.retention.ms=1000
				seq 1000 | firn produce old
				until firn tier status old -f json | grep '"local_start": *1000'; do sleep 1; done
				image=$(docker inspect -f '{{.Image}}' firn-`+broker+`-1)
				docker run --rm --network firn $image consume old -b `+broker+`:9092 | cmp - <(seq 1000)
				docker compose --profile '*' down -v`)
			expectNothingLeft(t)
		})
	}
}

func TestLongTheStackRunsWithoutMonitoringAndServesQueryEngines(t *testing.T) {
	cleanUp(t)
	sh(t, "docker compose up --wait")
	expect(t, "docker compose up --detach prometheus grafana || echo no images", "no images")
	sh(t, `
		firn topic create flights -p 1
		seq 777 | firn produce flights
		firn topic alter flights -c firn.export.table=web.flights -c firn.export.interval.ms=1000
		until curl -fs http://127.0.0.1:9644/iceberg/v1/namespaces/web/tables/flights | grep added-records; do sleep 1; done`)
	t.Setenv("SQL", examples(t, "guides/query-engines.md", "sql")[0])
	t.Setenv("PROGRAM", examples(t, "guides/query-engines.md", "python")[0]+`
import duckdb, glob, os, sys
duckdb.sql("set autoinstall_known_extensions = false")
for name in "httpfs", "avro", "iceberg":
    duckdb.load_extension(*glob.glob(f"{sys.prefix}/lib/**/{name}.duckdb_extension", recursive=True))
print(len(flights), duckdb.sql(os.environ["SQL"]).fetchall()[0][0])`)
	expect(t, `"$FIRN_ICEBERG/bin/python" -c "$PROGRAM"`, "777 777")
}

func TestLongAVariableNamesTheImageOfMinIO(t *testing.T) {
	cleanUp(t)
	id := sh(t, "docker compose build minio >&2; printf 'FROM firn-minio:local\nLABEL own=1' | docker build -qt own-minio -")
	expect(t, "MINIO_IMAGE=own-minio docker compose up --wait minio; docker inspect -f '{{.Image}}' firn-minio-1", id)
}
