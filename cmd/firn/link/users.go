package link

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
)

func usersCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "users NAME --dump FILE",
		Short: "Add the source's SCRAM users with their current passwords",
		Long: "Add the SCRAM users of a link's source. Kafka's protocol does not reveal their credentials, so they\n" +
			"are read from a dump of the source's KRaft metadata. Dump all .checkpoint and .log files in the\n" +
			"directory __cluster_metadata-0 of one node. The dump contains secrets: delete it afterwards.\n\n" +
			"A user who has other credentials here is skipped, unless you add --replace. The exit status is then 3.",
		Example: "  kafka-dump-log.sh --cluster-metadata-decoder --files \"$(ls *.checkpoint *.log | paste -sd, -)\" \\\n" +
			"    >~/metadata.txt\n  firn link users old --dump ~/metadata.txt",
		Args: takesName(cobra.ExactArgs(1)),
	}
	server := cli.AddHTTPFlag(cmd)
	file := cmd.Flags().String("dump", "", "`FILE` with the output of kafka-dump-log.sh; - is standard input")
	replace := cmd.Flags().Bool("replace", false, "also replace all credentials of users who exist here")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*users, error) {
		if *file == "" {
			return nil, cli.UsageError(cmd, errors.New("missing --dump FILE"))
		}
		credentials, err := readDumpFile(*file, cmd.InOrStdin())
		if err != nil {
			return nil, fmt.Errorf("--dump: %w", err)
		}
		request := view.LinkUsers{Credentials: credentials, Replace: *replace}
		result, err := post[users](cmd, server, pathOf(args[0])+"/users", request)
		skipped := func(u view.LinkUserResult) bool { return u.Result == view.LinkUserSkipped }
		if err == nil && slices.ContainsFunc(result.Users, skipped) {
			err = cli.Partial(errors.New("skipped users who have other credentials here: add --replace to overwrite them"))
		}
		return result, err
	})
}

func readDumpFile(name string, stdin io.Reader) ([]view.LinkCredential, error) {
	if name == "-" {
		return readDump(stdin)
	}
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return readDump(file)
}

// users is the result of `link users`.
type users view.LinkUserResults

func (u *users) WriteText(w io.Writer) error {
	var rows [][]string
	for _, user := range u.Users {
		rows = append(rows, []string{user.User, user.Mechanism, user.Result})
	}
	return cli.Table(w, []string{"USER", "MECHANISM", "RESULT"}, rows)
}
