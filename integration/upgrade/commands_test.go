//go:build release && linux

package upgrade

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/integration/lake"
)

// The topic has packed objects and hidden records, which a command gets in a pin only if it understands them.
func TestTheCommandsOfEachReleaseWorkWithTheBrokersOfTheOther(t *testing.T) {
	for _, name := range []string{"old brokers", "new brokers"} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(t)
			brokers, commands := *latestBinary, f.today
			if name == "new brokers" {
				brokers, commands = commands, brokers
			}
			f.common = append(f.common, "firn.initial.version=12", "default.replication.factor=3", "firn.tier.roll.ms=1000")
			f.start(brokers, 1, 2, 3)
			u := connect(t, f.address(1))
			defer u.client.Close()
			u.awaitVoters(len(f.nodes))
			u.writeTopic("orders", "local.retention.ms=1000")
			u.commit(groupID, "orders")
			u.await("the topic is in the bucket", func(ctx context.Context) bool {
				starts, _ := u.admin.ListLocalLogStartOffsets(ctx, "orders")
				return starts["orders"][0].Offset == oldRecords
			})
			_, err := u.admin.DeleteRecords(t.Context(), kadm.Offsets{"orders": {0: {At: 5}}})
			must(t, err)
			u.awaitOffsets("orders", 5, oldRecords)
			u.expectDataCommands(commands, brokers, oldValues("orders")[5:])

			for line, words := range map[string]string{
				"cluster health": "", "cluster status": "", "cluster feature-level": "12", "topic list": "orders",
				"topic describe orders": "orders", "group list": groupID, "group describe " + groupID: "orders",
				"tier status": "orders", "tier ls orders": "", "tier verify --depth data": "", "undo list": "orders",
			} {
				if said := u.command(commands, "", line); !strings.Contains(said, words) {
					t.Errorf("firn %s lacks %q: %s", line, words, said)
				}
			}
			u.command(commands, "", "undo records orders")
			u.awaitOffsets("orders", 0, oldRecords)
			u.expectValues("orders", oldValues("orders"))
		})
	}
}

// expectDataCommands reads the topic orders from the bucket. The two binaries continue each other's work.
func (u *user) expectDataCommands(binary, other string, want []string) {
	u.t.Helper()
	if got := u.command(binary, "", "consume orders -o :end --from-bucket"); got != strings.Join(want, "\n")+"\n" {
		u.t.Errorf("consume prints %.100q", got)
	}
	out := u.t.TempDir()
	u.command(other, "", "export plan orders --to "+out)
	u.command(binary, "", "export orders --from-bucket --to "+out)
	u.command(other, "", "export orders --to "+out)
	if got := valuesOf(readExport[lake.Row](u.t, out)); !slices.Equal(got, want) {
		u.t.Errorf("the export has %.30q", got)
	}
	for topic, line := range map[string]string{
		"replayed": "replay orders --to replayed --from-bucket", "imported": "import imported " + out,
	} {
		u.create(topic)
		u.command(binary, "", line)
		u.command(other, "", line)
		u.send(topic, "the end")
		u.expectValues(topic, slices.Concat(want, []string{"the end"}))
	}
}
