package undo

import (
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/topic"
)

// Command is `firn undo`.
func Command() *cobra.Command {
	return cli.CommandGroup(&cobra.Command{
		Use:   "undo",
		Short: "Bring back deleted topics and removed records",
		Long:  "Bring back tiered topics that were deleted, and records that retention or DeleteRecords removed.",
	}, listCommand(), topicCommand(), recordsCommand(), dropCommand())
}

func listCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list [TOPIC…]",
		Short: "List what can be brought back, and for how long",
		Args:  cli.Takes(cobra.ArbitraryArgs),
	}
	server := cli.AddHTTPFlag(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, names []string) (*list, error) {
		var found list
		if err := server.Get(cmd.Context(), view.PathUndo, &found); err != nil {
			return nil, err
		}
		if len(names) > 0 {
			other := func(name string) bool { return !slices.Contains(names, name) }
			found.Topics = slices.DeleteFunc(found.Topics, func(t view.DeletedTopic) bool { return other(t.Topic) })
			found.Records = slices.DeleteFunc(found.Records, func(r view.HiddenRecords) bool { return other(r.Topic) })
		}
		return &found, nil
	})
}

func topicCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "topic NAME",
		Short: "Bring back a deleted topic",
		Long: "Bring back a deleted topic with its id, settings, records and committed offsets. Its replicas are\n" +
			"assigned as for a new topic. Transactions that were not committed at the deletion are aborted in it.",
		Args: cli.Takes(cobra.ExactArgs(1)),
	}
	server := cli.AddHTTPFlag(cmd)
	var asked view.UndoTopic
	cmd.Flags().StringVar(&asked.TopicID, "id", "", "topic `ID`, if several deleted topics have the name")
	cmd.Flags().StringVar(&asked.As, "as", "", "bring it back under another `NAME`")
	cmd.Flags().BoolVar(&asked.AcceptLoss, "accept-loss", false,
		"bring it back even if the brokers have not uploaded its last records, which are then lost")
	return post[undoneTopic](cmd, server, view.PathUndoTopic, func() (any, error) { return asked, nil })
}

func recordsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "records TOPIC",
		Short: "Bring back records that retention or DeleteRecords removed",
		Long: "Bring back the hidden records of a topic. The command fails if retention would hide them again:\n" +
			"change it with -c. Committed offsets do not move; the output lists the groups that are past the records.",
		Example: "  firn topic trim flights --before @2013-01-15\n" +
			"  firn undo records flights -c retention.ms=-1",
		Args: cli.Takes(cobra.ExactArgs(1)),
	}
	server := cli.AddHTTPFlag(cmd)
	settings := cmd.Flags().StringArrayP("config", "c", nil, "topic setting to change first, as `KEY=VALUE`; repeatable")
	return post[undoneRecords](cmd, server, view.PathUndoRecords, func() (any, error) {
		parsed, err := topic.ParseConfigs(*settings)
		return view.UndoRecords{Settings: parsed}, err
	})
}

func dropCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "drop TOPIC",
		Short: "Give up a deleted topic or hidden records, to free their space",
		Long: "Give up a deleted topic, also one whose objects were kept, or the hidden records of a topic. This\n" +
			"cannot be undone. Garbage collection then deletes the objects.",
		Args: cli.Takes(cobra.ExactArgs(1)),
	}
	server := cli.AddHTTPFlag(cmd)
	var asked view.UndoDrop
	cmd.Flags().StringVar(&asked.TopicID, "id", "", "topic `ID`, if the list shows several topics with the name")
	return post[dropped](cmd, server, view.PathUndoDrop, func() (any, error) { return asked, nil })
}

// post sets up cmd to POST the request that document returns to path/TOPIC, where TOPIC is the command's argument, and
// to print the response.
func post[T any, R text[T]](cmd *cobra.Command, server *cli.HTTPFlag, path string, document func() (any, error),
) *cobra.Command {
	return cli.PrintResult(cmd, func(cmd *cobra.Command, names []string) (R, error) {
		asked, err := document()
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		response := R(new(T))
		if err := server.Send(cmd.Context(), path+"/"+url.PathEscape(names[0]), asked, response); err != nil {
			return nil, err
		}
		return response, nil
	})
}
