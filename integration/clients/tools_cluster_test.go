//go:build integration

package clients

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/firnlog/firn/integration/process"
)

// TestKafkasToolsManageACluster runs Kafka's tools against three nodes. A fourth joins, gets a vote and leaves again. The
// patterns fit what the tools print of three nodes of Apache Kafka 4.4, but for the errors.
//
//suite:release
func TestKafkasToolsManageACluster(t *testing.T) {
	t.Parallel()
	cluster := process.ServeCluster(t, 3)
	file := filepath.Join(t.TempDir(), "server.properties")
	settings := append(cluster.Follower(), "log.dirs="+t.TempDir())
	if err := os.WriteFile(file, []byte(strings.Join(settings, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	fourth := process.Serve(t, process.Options{Config: file, Fixed: true})
	places := strings.NewReplacer("BROKERS", cluster.Nodes[0].Kafka, "FILE", file)
	run := func(commands []toolCommand) []toolResult { return expectTools(t, places, commands) }
	results := run(clusterToolCommands())
	voters := results[len(results)-1].Stdout
	fields := regexp.MustCompile(`"id": 4, "directoryId": "([\w-]{22})"`).FindStringSubmatch(voters)
	if fields == nil {
		t.Fatalf("node 4 does not vote:\n%s", voters)
	}
	run([]toolCommand{
		{tool: "kafka-metadata-quorum", command: "remove-controller", more: "--controller-id 4 --controller-directory-id " +
			fields[1], wants: `^Removed KRaft controller 4 with directory id ` + fields[1] + `\n$`},
		{tool: "kafka-cluster", command: "unregister --id 4", more: toOneBroker, wants: `broker 4 is running: stop it first`,
			lacks: "(a broker that runs is not forgotten)"},
	})
	fourth.Stop()
	run([]toolCommand{
		{tool: "kafka-cluster", command: "unregister --id 4", more: toOneBroker,
			wants: `^Broker 4 is no longer registered\.\n$`},
		{tool: "kafka-cluster", command: "list-endpoints --include-fenced-brokers", more: toOneBroker,
			wants: `^ID .*\n(\d +127\.0\.0\.1 +\d+ +null +unfenced +broker +\n){3}$`},
	})
}

// expectTools runs commands one after the other, and checks what each prints.
func expectTools(t *testing.T, places *strings.Replacer, commands []toolCommand) []toolResult {
	t.Helper()
	calls := make([]toolCall, len(commands))
	for i := range commands {
		calls[i] = commands[i].call(places)
	}
	results := runTools(t, calls)
	for i, result := range results {
		t.Run(commands[i].tool+" "+commands[i].command, func(t *testing.T) { commands[i].expect(t, result) })
	}
	return results
}

const toOneBroker = "--bootstrap-server BROKERS"

// clusterToolCommands end with the voters, of which node 4 is one then.
func clusterToolCommands() []toolCommand {
	const quorum, topics, configs, features = "kafka-metadata-quorum", "kafka-topics", "kafka-configs", "kafka-features"
	const voter = `\{"id": \d, "directoryId": "[\w-]{22}", "endpoints": \["CONTROLLER://127\.0\.0\.1:\d+"\]\}`
	const follower = `\d +\t[\w-]{22}\t\d+ *\t\d+ +\t\d+ +\t\d+ +\t`
	placed := func(partition, broker string) string {
		return `\tTopic: placed\tPartition: ` + partition + `\tLeader: ` + broker + `\tReplicas: ` + broker + `\tIsr: ` + broker +
			`\tElr: \tLastKnownElr: \n`
	}
	return []toolCommand{
		{tool: quorum, command: "describe --status",
			wants: `^ClusterId: +[\w-]{22}\nLeaderId: +[123]\nLeaderEpoch: +\d+\nHighWatermark: +\d+\nMaxFollowerLag: +\d+\n` +
				`MaxFollowerLagTimeMs: +-?\d+\nCurrentVoters: +\[` + voter + `, ` + voter + `, ` + voter + `\]\n` +
				`CurrentObservers: +\[\{"id": 4, "directoryId": "[\w-]{22}"\}\]\n$`},
		{tool: quorum, command: "describe --replication", wants: `^NodeId\tDirectoryId +\tLogEndOffset\tLag\t` +
			`LastFetchTimestamp\tLastCaughtUpTimestamp\tStatus +\t\n` + follower + `Leader *\t\n(` + follower +
			`Follower *\t\n){2}` + follower + `Observer\t\n$`},
		{tool: "kafka-cluster", command: "cluster-id", more: toOneBroker, wants: `^Cluster ID: [\w-]{22}\n$`},
		{tool: "kafka-cluster", command: "list-endpoints", more: toOneBroker,
			wants: `^ID .*\n(\d +127\.0\.0\.1 +\d+ +null +unfenced +broker +\n){4}$`},
		{tool: "kafka-cluster", command: "unregister --id 9", more: toOneBroker, wants: `BrokerIdNotRegisteredException`,
			lacks: "(there is none)"},
		{tool: topics, command: "--create --replica-assignment 2,3,1", more: "--topic placed",
			wants: `^Created topic placed\.\n$`},
		{tool: topics, command: "--create --replica-assignment 1:2:3", more: "--topic copied", wants: `^Created topic copied\.\n$`},
		{tool: topics, command: "--create --replication-factor 5", more: "--topic wide", lacks: "(there are four brokers)",
			wants: `InvalidReplicationFactorException`},
		{tool: topics, command: "--describe", more: "--topic placed", wants: `^Topic: placed\t.*\n` + placed("0", "2") +
			placed("1", "3") + placed("2", "1") + `$`},
		{tool: configs, command: "--alter --entity-type brokers --entity-name 2", more: "--add-config log.retention.ms=8640000",
			wants: `^Completed updating config for broker 2\.\n$`},
		{tool: configs, command: "--alter --entity-type brokers --entity-name 3", more: "--add-config log.retention.ms=8650000",
			wants: `^Completed updating config for broker 3\.\n$`},
		{tool: configs, command: "--describe --entity-type brokers", wants: `^Dynamic configs for broker 1 are:\n` +
			`Dynamic configs for broker 2 are:\n  log\.retention\.ms=8640000 .*\n` +
			`Dynamic configs for broker 3 are:\n  log\.retention\.ms=8650000 .*\n` +
			`Dynamic configs for broker 4 are:\nDefault configs for brokers in the cluster are:\n$`},
		{tool: features, command: "describe", wants: `^Feature: firn\.version .* FinalizedVersionLevel: 13 .*\n`},
		{tool: features, command: "upgrade --feature firn.version=13", wants: `^firn\.version was upgraded to 13\.\n$`},
		{tool: features, command: "upgrade --feature firn.version=14", wants: `release \S+ supports levels 0 to 13`,
			lacks: "(no release has that level)"},
		{tool: features, command: "downgrade --feature firn.version=0", more: "--unsafe",
			wants: `data stored since level 13 would become unreadable`, lacks: "(a level never goes down)"},
		{tool: quorum, command: "--command-config", more: "FILE add-controller",
			wants: `^Added controller 4 with directory id [\w-]{22} and endpoints: CONTROLLER://127\.0\.0\.1:\d+\n$`},
		{tool: quorum, command: "describe", more: "--status", wants: `CurrentObservers: +\[\]\n$`},
	}
}
