package main

import (
	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/acl"
	"github.com/firnlog/firn/cmd/firn/bench"
	"github.com/firnlog/firn/cmd/firn/broker"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/cluster"
	"github.com/firnlog/firn/cmd/firn/consume"
	"github.com/firnlog/firn/cmd/firn/export"
	"github.com/firnlog/firn/cmd/firn/group"
	"github.com/firnlog/firn/cmd/firn/importer"
	"github.com/firnlog/firn/cmd/firn/logfiles"
	"github.com/firnlog/firn/cmd/firn/node"
	"github.com/firnlog/firn/cmd/firn/produce"
	"github.com/firnlog/firn/cmd/firn/quota"
	"github.com/firnlog/firn/cmd/firn/reassign"
	"github.com/firnlog/firn/cmd/firn/security"
	"github.com/firnlog/firn/cmd/firn/tier"
	"github.com/firnlog/firn/cmd/firn/topic"
	"github.com/firnlog/firn/cmd/firn/txn"
	"github.com/firnlog/firn/cmd/firn/user"
)

// rootCommand builds the whole tree. It has no state beyond the tree, so a test may build as many as it likes.
func rootCommand() *cobra.Command {
	root := cli.CommandGroup(&cobra.Command{
		Use:   "firn",
		Short: "A log service that speaks Kafka and keeps its history in a bucket",
		Long: "To its clients, firn is a Kafka cluster. It keeps the history of its topics in object storage.\n" +
			"`firn demo` shows what it does; `firn serve` runs a node on 127.0.0.1:9092.\n\n" +
			"Results go to stdout, and an error goes to stderr, in one line. Exit status:\n" +
			"  0  the command did everything\n" +
			"  1  it failed, or was interrupted before it was done\n" +
			"  2  the command line is wrong\n" +
			"  3  the command did some of several things; the output says which\n" +
			"  4  the cluster does not allow it\n\n" +
			"Colours and progress appear on terminals only; NO_COLOR=1 turns the colours off. Commands find a cluster by\n" +
			"-b HOST:PORT, else by FIRN_BROKERS or KAFKA_BROKERS from the environment. For TLS and logins they take\n" +
			"Kafka's client properties: --command-config FILE, or variables such as FIRN_CLIENT_SASL_PASSWORD.",
	},
		node.ServeCommand(),
		node.HealthcheckCommand(),
		node.KubernetesRackCommand(),
		node.ConfigCommand(),
		node.DevCommand(),
		node.DemoCommand(),
		topic.Command(),
		produce.Command(),
		consume.Command(),
		export.Command(),
		importer.Command(),
		group.Command(),
		txn.Command(),
		user.Command(),
		acl.Command(),
		quota.Command(),
		security.Command(),
		cluster.Command(node.RecoverCommand()),
		broker.Command(),
		reassign.Command(),
		tier.Command(node.TierCopyCommand()),
		node.RestoreCommand(),
		logfiles.Command(),
		bench.Command(),
		versionCommand(),
	)
	// One line on stderr is all that a failure prints (main.go): no usage text that pushes it off the screen.
	root.SilenceErrors = true
	root.SilenceUsage = true
	root.SetFlagErrorFunc(cli.UsageError)
	return root
}
