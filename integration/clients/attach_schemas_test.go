//go:build integration

package clients

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/process"
)

// registryNode is a node with a schema registry, and a directory as its bucket.
type registryNode struct {
	*process.Node
	t                *testing.T
	bucket, registry string
}

func serveRegistryNode(t *testing.T) registryNode {
	n := registryNode{t: t, bucket: t.TempDir(), registry: process.FreeAddress(t)}
	n.Node = process.Serve(t, process.Options{
		Set: append(eagerUpkeep(), "firn.object.store=file://"+n.bucket, "firn.registry.listener="+n.registry),
	})
	return n
}

// run returns the output of a command, followed by its exit status.
func (n registryNode) run(line, stdin string) string {
	command := n.CLI(strings.Fields(line)...)
	command.Stdin = stdin
	result := command.Run(n.t)
	return fmt.Sprint(result.Stdout, result.Stderr, "status ", result.Status)
}

func (n registryNode) expect(got string, parts ...string) {
	n.t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			n.t.Errorf("%q is missing from:\n%s", part, got)
		}
	}
}

func (n registryNode) await(line, part string) {
	n.t.Helper()
	poll := time.NewTicker(300 * time.Millisecond) // each attempt starts a process
	defer poll.Stop()
	for deadline := time.Now().Add(patience); ; <-poll.C {
		if got := n.run(line, ""); strings.Contains(got, part) {
			return
		} else if time.Now().After(deadline) {
			n.t.Fatalf("firn %s does not print %q:\n%s", line, part, got)
		}
	}
}

func schemaWith(field string) string {
	return `{"type":"record","name":"r","fields":[{"name":"` + field + `","type":"int"}]}`
}

// fill writes a record to the topic orders. Its bytes and its schema id are the same in every cluster.
func (n registryNode) fill(field string) {
	n.CreateTopic("orders", 1)
	n.expect(n.run("schema add orders-value -", schemaWith(field)), "status 0")
	n.expect(n.run("produce orders --schema orders-value", `{"`+field+`":7}`), "status 0")
}

func (n registryNode) attach(source registryNode, prefix string) (attached view.Attachment) {
	out := n.CLI("tier", "attach", "file://"+source.bucket, "--topics", "orders", "--prefix", prefix, "-f", "json").Output(n.t)
	if err := json.Unmarshal([]byte(out), &attached); err != nil {
		n.t.Fatal(err)
	}
	return attached
}

// tableMetadata returns the text of all metadata files of an Iceberg table.
func tableMetadata(dir string) (all string) {
	names, _ := filepath.Glob(filepath.Join(dir, "metadata", "*.json"))
	for _, name := range names {
		text, _ := os.ReadFile(name)
		all += string(text)
	}
	return all
}

// Read replica and tables: they are written to the replica's warehouse. Their position has the source's leader epoch,
// so any replica that has reached it can continue an export.
func TestAttachedTopicsAreDecodedAndExportedWithTheSchemasOfTheirSource(t *testing.T) {
	t.Parallel()
	eu, us, n := serveRegistryNode(t), serveRegistryNode(t), serveRegistryNode(t)
	eu.fill("euros")
	us.fill("dollars")
	first := n.attach(eu, "eu.")
	n.await("consume eu.orders --decode", `{"euros":7}`)
	n.expect(n.run("topic describe eu.orders", ""), "attached, read-only: topic orders of cluster "+first.Cluster)
	n.expect(n.run("tier status", ""), first.Cluster, "following")
	n.expect(n.run("schema get orders-value", ""), "euros")
	n.expect(n.run("schema add orders-value -", schemaWith("euros")), "status 0")
	n.expect(n.run("schema add other-value -", `"int"`), "read-only mode", "status 1")
	for _, command := range []string{"produce", "tier pack", "tier verify"} {
		n.expect(n.run(command+" eu.orders", "x"), "attached from another cluster", "status 1")
	}
	_, metrics := n.Get("/metrics")
	n.expect(metrics, `firn_attach_following{source="`+first.Cluster+`"} 1`)

	n.expect(n.run("topic create _schemas -p 1 -c cleanup.policy=compact", ""), "status 0")
	n.fill("yen")
	second := n.attach(us, "us.")
	n.await("consume us.orders --decode", `{"dollars":7}`)
	n.expect(n.run("consume orders eu.orders us.orders --decode", ""), "yen", "euros", "dollars")
	n.expect(n.run("schema get orders-value --registry "+n.registry+"/attached/"+second.Cluster, ""), "dollars")
	lake := t.TempDir()
	for topic, field := range map[string]string{"orders": "yen", "eu.orders": "euros", "us.orders": "dollars"} {
		_, page := n.Get(view.PathMessages + "/" + topic)
		n.expect(page, field)
		out := n.run("export "+topic+" --iceberg --schema registry -f json --to "+filepath.Join(lake, field), "")
		n.expect(tableMetadata(filepath.Join(lake, field))+out, `"`+field+`"`, "status 0")
		if topic != "orders" {
			n.expect(strings.ReplaceAll(out, " ", ""), `"broker_bytes":0`)
		}
		n.expect(n.run("topic alter "+topic+" -c firn.export.schema=registry -c firn.export.interval.ms=1000 -c firn.export.table=shop."+field, ""), "status 0")
		n.await("topic describe "+topic, "has written 1 row")
		n.expect(tableMetadata(filepath.Join(n.bucket, "lake", "shop", field)), `"`+field+`"`)
	}
	if strings.Contains(n.Log(), "through the brokers") {
		t.Error("a table was not read from the source's bucket")
	}
	n.expect(n.run("cluster health", ""), "healthy")

	// Tables follow new uploads, and another replica continues an export.
	eu.expect(eu.run("produce orders --schema orders-value", `{"euros":8}`), "status 0")
	n.await("topic describe eu.orders", "has written 2 rows")
	us.attach(eu, "eu.")
	us.await("consume eu.orders --decode", `{"euros":8}`)
	us.expect(strings.ReplaceAll(us.run("export eu.orders --iceberg -f json --to "+filepath.Join(lake, "euros"), ""), " ", ""), `"rows":1,`)

	n.expect(n.run("tier detach "+second.Cluster, ""), "status 0")
	n.expect(n.run("tier detach "+second.Cluster, ""), "status 1")
	n.expect(n.run("tier attach file://"+us.bucket, ""), "topic orders is not attached")
	n.expect(n.run("cluster health", ""), "topic orders is not attached")
	n.expect(n.run("tier attach file://"+t.TempDir(), ""), "checkpoint\nstatus 1")
}
