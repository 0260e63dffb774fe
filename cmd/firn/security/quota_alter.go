package security

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/security/access"
)

func setCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "set QUOTA=VALUE…",
		Short: "Set quotas of a user, client id or IP address",
		Long: "Set quotas. Other quotas of the entity keep their values. Each broker enforces a quota separately.\n\n" +
			"  producer_byte_rate        bytes produced per second, such as 1048576 or 1m\n" +
			"  consumer_byte_rate        bytes fetched per second\n" +
			"  request_percentage        percent of one thread's time\n" +
			"  controller_mutation_rate  partitions created or deleted per second\n" +
			"  connection_creation_rate  new connections per second; for IP addresses only",
		Example: "  firn quota set --user alice producer_byte_rate=10m consumer_byte_rate=50m\n" +
			"  firn quota set --default ip connection_creation_rate=100",
		Args: cli.Takes(cobra.MinimumNArgs(1)),
	}
	whose, brokers := addEntityFlags(cmd), cli.AddBrokerFlag(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*quotas, error) {
		named, err := whose.required()
		if user := named[kindUser]; user != nil {
			err = access.CheckUserName(*user)
		}
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		set, changes := &quotas{}, make([]kadm.AlterClientQuotaOp, len(args))
		for i, text := range args {
			if changes[i], err = parseQuota(text); err != nil {
				return nil, cli.UsageError(cmd, err)
			}
			set.Quotas = append(set.Quotas, quota{Entity: named, Key: changes[i].Key, Value: changes[i].Value})
		}
		client, err := brokers.Connect(cmd.Context())
		if err != nil {
			return nil, err
		}
		defer client.Close()
		if err := alter(client, named, changes); err != nil {
			return nil, err
		}
		return set, nil
	})
}

func parseQuota(text string) (change kadm.AlterClientQuotaOp, err error) {
	name, value, found := strings.Cut(text, "=")
	if !found {
		return change, fmt.Errorf("%q is not QUOTA=VALUE", text)
	}
	key, known := access.ParseQuotaKey(name)
	if !known {
		return change, fmt.Errorf("unknown quota %q: use producer_byte_rate, consumer_byte_rate, request_percentage, "+
			"controller_mutation_rate or connection_creation_rate", name)
	}
	change.Key = name
	if key == access.ProducerByteRate || key == access.ConsumerByteRate {
		var bytes cli.BytesFlag
		if err := bytes.Set(value); err != nil {
			return change, fmt.Errorf("%s: %w", name, err)
		}
		change.Value = float64(bytes)
	} else if change.Value, err = strconv.ParseFloat(value, 64); err != nil {
		return change, fmt.Errorf("%s: %q is not a number", name, value)
	}
	if !(change.Value > 0) || math.IsInf(change.Value, 0) {
		return change, fmt.Errorf("%s must be a number above 0; `firn quota delete` removes a quota", name)
	}
	return change, nil
}

func deleteQuotaCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete [QUOTA…]",
		Short:   "Delete some or all quotas of a user, client id or IP address",
		Example: "  firn quota delete --user alice producer_byte_rate",
	}
	whose, brokers := addEntityFlags(cmd), cli.AddBrokerFlag(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, keys []string) (*quotas, error) {
		named, err := whose.required()
		for _, key := range keys {
			if _, known := access.ParseQuotaKey(key); !known {
				err = errors.Join(err, fmt.Errorf("unknown quota %q", key))
			}
		}
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		client, err := brokers.Connect(cmd.Context())
		if err != nil {
			return nil, err
		}
		defer client.Close()
		return deleteQuotas(client, named, keys)
	})
}

// deleteQuotas deletes the given quota keys of exactly one entity, or all its quotas if keys is empty.
func deleteQuotas(client *cli.Session, named entity, keys []string) (*quotas, error) {
	gone, err := describeQuotas(client, named)
	if err != nil {
		return nil, err
	}
	gone.Quotas = slices.DeleteFunc(gone.Quotas, func(q quota) bool {
		return len(q.Entity) != len(named) || len(keys) > 0 && !slices.Contains(keys, q.Key)
	})
	if len(gone.Quotas) == 0 {
		return nil, fmt.Errorf("%s has no such quota: see `firn quota list`", named)
	}
	var changes []kadm.AlterClientQuotaOp
	for _, q := range gone.Quotas {
		changes = append(changes, kadm.AlterClientQuotaOp{Key: q.Key, Remove: true})
	}
	if err := alter(client, named, changes); err != nil {
		return nil, err
	}
	return gone, nil
}

func alter(client *cli.Session, named entity, changes []kadm.AlterClientQuotaOp) error {
	entry := kadm.AlterClientQuotaEntry{Entity: named.components(), Ops: changes}
	results, err := client.Admin.AlterClientQuotas(client.Ctx, []kadm.AlterClientQuotaEntry{entry})
	if err == nil {
		err = cli.RequireInResponse(len(results) == 1)
	}
	if err == nil {
		err = cli.KafkaError(results[0].Err, results[0].ErrMessage)
	}
	if err != nil {
		return fmt.Errorf("change the quotas of %s: %w", named, err)
	}
	return nil
}
