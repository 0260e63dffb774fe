package main

import (
	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/bench"
	"github.com/firnlog/firn/cmd/firn/broker"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/cluster"
	"github.com/firnlog/firn/cmd/firn/consume"
	"github.com/firnlog/firn/cmd/firn/diagnose"
	"github.com/firnlog/firn/cmd/firn/erase"
	"github.com/firnlog/firn/cmd/firn/export"
	"github.com/firnlog/firn/cmd/firn/group"
	"github.com/firnlog/firn/cmd/firn/importer"
	"github.com/firnlog/firn/cmd/firn/link"
	"github.com/firnlog/firn/cmd/firn/logfiles"
	"github.com/firnlog/firn/cmd/firn/node"
	"github.com/firnlog/firn/cmd/firn/produce"
	"github.com/firnlog/firn/cmd/firn/profile"
	"github.com/firnlog/firn/cmd/firn/reassign"
	"github.com/firnlog/firn/cmd/firn/replay"
	"github.com/firnlog/firn/cmd/firn/schemas"
	"github.com/firnlog/firn/cmd/firn/security"
	"github.com/firnlog/firn/cmd/firn/table"
	"github.com/firnlog/firn/cmd/firn/tier"
	"github.com/firnlog/firn/cmd/firn/topic"
	"github.com/firnlog/firn/cmd/firn/txn"
	"github.com/firnlog/firn/cmd/firn/undo"
)

// rootCommand builds the command tree. It uses no global state, so tests can build several.
func rootCommand() *cobra.Command {
	root := cli.CommandGroup(&cobra.Command{
		Use:   "firn",
		Short: "A Kafka-compatible log service with tiered storage",
		Long: "firn is a Kafka-compatible log service with tiered storage: it keeps older log segments in object\n" +
			"storage. `firn demo` shows it at work, and `firn serve` runs a node on 127.0.0.1:9092.\n" +
			"The commands' examples use the topic flights, which `firn demo --keep` serves.\n\n" +
			"Results go to stdout. An error is one line on stderr. Exit status:\n" +
			"  0  success\n" +
			"  1  the command failed, or was interrupted before it finished\n" +
			"  2  invalid command line, or an invalid address in FIRN_BROKERS\n" +
			"  3  partial success; the output shows which items failed\n" +
			"  4  authentication or authorization failed\n\n" +
			"Commands connect to -b HOST:PORT, or else to FIRN_BROKERS or KAFKA_BROKERS from the environment. For\n" +
			"TLS and authentication they take Kafka client properties: --command-config FILE, or variables such\n" +
			"as FIRN_CLIENT_SASL_PASSWORD. `firn profile` saves these under a name, for --profile or FIRN_PROFILE.\n" +
			"Colours and progress appear only on terminals; NO_COLOR=1 turns colours off.\n\n" +
			"As in Kafka's scripts, --bootstrap-server means -b, and --replication-factor means -r.",
	}, versionCommand(), node.KubernetesRackCommand(), export.WorkerCommand())
	addSection(root, "Run firn",
		node.ServeCommand(), node.DevCommand(), node.DemoCommand(), node.ConfigCommand(), node.HealthcheckCommand())
	addSection(root, "Read and write records",
		produce.Command(),
		consume.Command(),
		importer.Command(),
		export.Command(),
		replay.Command(),
	)
	addSection(root, "Manage topics and clients", topic.Command(table.TopicCommand()), table.Command(), group.Command(),
		txn.Command(), schemas.Command())
	addSection(root, "Operate a cluster",
		cluster.Command(node.RecoverCommand()), broker.Command(), reassign.Command(), link.Command(), bench.Command(),
		diagnose.Command())
	addSection(root, "Manage and recover stored data",
		tier.Command(node.TierCopyCommand(), node.TierAdoptCommand()), undo.Command(), erase.Command(),
		node.RestoreCommand(), logfiles.Command())
	addSection(root, "Control access", security.UserCommand(), security.ACLCommand(), security.QuotaCommand(),
		security.Command(), profile.Command())
	addVersionFlag(root)
	root.SetGlobalNormalizationFunc(cli.KafkaFlagNames)
	// A failure prints only one line on stderr (see main.go), without usage text.
	root.SilenceErrors = true
	root.SilenceUsage = true
	root.SetFlagErrorFunc(cli.FlagError)
	cli.AcceptUnits(root)
	return root
}

// addSection adds commands under a heading of `firn --help`.
func addSection(root *cobra.Command, heading string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: heading, Title: heading + ":"})
	for _, cmd := range commands {
		cmd.GroupID = heading
	}
	root.AddCommand(commands...)
}
