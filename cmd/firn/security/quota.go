package security

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// QuotaCommand is `firn quota`.
//
// It sets, lists and deletes the quotas of users, client ids and IP addresses through the Kafka protocol.
func QuotaCommand() *cobra.Command {
	return cli.CommandGroup(&cobra.Command{Use: "quota", Short: "Manage client quotas"},
		setCommand(), listQuotasCommand(), deleteQuotaCommand())
}

// quotas is the result of a `firn quota` command.
type quotas struct {
	Quotas []quota `json:"quotas"`
}

type quota struct {
	Entity entity  `json:"entity"`
	Key    string  `json:"key"`
	Value  float64 `json:"value"`
}

func (q *quotas) WriteText(w io.Writer) error {
	var rows [][]string
	for _, one := range q.Quotas {
		rows = append(rows, []string{one.Entity.String(), one.Key, strconv.FormatFloat(one.Value, 'f', -1, 64)})
	}
	return cli.Table(w, []string{"ENTITY", "QUOTA", "VALUE"}, rows)
}

func listQuotasCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Aliases: []string{"ls"},
		Short: "List all quotas, or those of a user, client id or IP address",
		Args:  cli.Takes(cobra.NoArgs),
	}
	whose, brokers := addEntityFlags(cmd), cli.AddBrokerFlag(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, _ []string) (*quotas, error) {
		named, err := whose.optional()
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		client, err := brokers.Connect(cmd.Context())
		if err != nil {
			return nil, err
		}
		defer client.Close()
		return describeQuotas(client, named)
	})
}

// describeQuotas lists the quotas of all entities that include the components of named.
func describeQuotas(client *cli.Session, named entity) (*quotas, error) {
	described, err := client.Admin.DescribeClientQuotas(client.Ctx, false, named.filter())
	if err != nil {
		return nil, fmt.Errorf("list quotas: %w", err)
	}
	found := &quotas{Quotas: []quota{}}
	for _, entry := range described {
		whose := entity{}
		for _, component := range entry.Entity {
			whose[component.Type] = component.Name
		}
		for _, value := range entry.Values {
			found.Quotas = append(found.Quotas, quota{Entity: whose, Key: value.Key, Value: value.Value})
		}
	}
	slices.SortFunc(found.Quotas, func(a, b quota) int {
		return cmp.Or(strings.Compare(a.Entity.String(), b.Entity.String()), strings.Compare(a.Key, b.Key))
	})
	return found, nil
}
