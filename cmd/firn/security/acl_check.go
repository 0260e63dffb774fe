package security

import (
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	authorizer "github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/security/access"
)

// verdict is the result of `acl check`: the authorization decisions that a broker would make.
type verdict struct {
	Principal string     `json:"principal"`
	Allowed   bool       `json:"allowed"` // true if every operation is allowed
	Decisions []decision `json:"decisions"`
}

type decision struct {
	Operation    string `json:"operation"`
	ResourceType string `json:"resource_type"`
	ResourceName string `json:"resource_name"`
	Allowed      bool   `json:"allowed"`
	Reason       string `json:"reason"`
	Rule         *rule  `json:"rule"` // the ACL that decided, if any
}

func (v *verdict) WriteText(w io.Writer) error {
	var rows [][]string
	for _, d := range v.Decisions {
		allowed := "no"
		if d.Allowed {
			allowed = "yes"
		}
		rows = append(rows, []string{d.Operation, d.ResourceType, d.ResourceName, allowed, d.Reason})
	}
	return cli.Table(w, []string{"OPERATION", "RESOURCE", "NAME", "ALLOWED", "REASON"}, rows)
}

func checkCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "check USER",
		Short: "Check whether a user is authorized, and show the deciding ACL",
		Long: "Evaluate the cluster's ACLs and the settings of one broker as the authorizer does. The exit status\n" +
			"is 0 if everything is allowed, and 4 otherwise. Requires the describe and describe-configs\n" +
			"permissions on the cluster.",
		Example: "  firn acl check alice --operation write --topic flights\n" +
			"  firn acl check bob --consumer --topic flights --group billing --host 10.0.0.7",
		Args: cli.Takes(cobra.ExactArgs(1)),
	}
	host := cmd.Flags().String("host", "",
		"the client's IP `ADDRESS`; without it, host-specific ACLs apply only if they deny")
	selected, brokers := addRightFlags(cmd), cli.AddBrokerFlag(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*verdict, error) {
		rights, err := selected.rights()
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		address, err := netip.ParseAddr(*host)
		if err != nil && *host != "" {
			return nil, cli.UsageError(cmd, fmt.Errorf("--host %q is not an IP address", *host))
		}
		client, err := brokers.Connect(cmd.Context())
		if err != nil {
			return nil, err
		}
		defer client.Close()
		policy := &authorizer.Policy{}
		acls, err := describeACLs(client, selected.resources())
		if err == nil {
			policy, err = readPolicy(client)
		}
		if err != nil && !errors.Is(err, kerr.SecurityDisabled) {
			return nil, err
		}
		return judge(policy, acls, audit.Who{Principal: access.PrincipalOf(args[0]), Address: address.Unmap()}, rights)
	})
}

// readPolicy reads a broker's super.users and allow.everyone.if.no.acl.found settings.
func readPolicy(client *cli.Session) (*authorizer.Policy, error) {
	metadata, err := client.Admin.BrokerMetadata(client.Ctx)
	if err == nil {
		err = cli.RequireInResponse(len(metadata.Brokers) > 0)
	}
	if err != nil {
		return nil, fmt.Errorf("find a broker: %w", err)
	}
	described, err := client.Admin.DescribeBrokerConfigs(client.Ctx, metadata.Brokers[0].NodeID)
	if err == nil {
		err = cli.RequireInResponse(len(described) == 1)
	}
	if err == nil {
		err = cli.KafkaError(described[0].Err, described[0].ErrMessage)
	}
	if err != nil {
		return nil, fmt.Errorf("read super.users: %w", cli.BrokerFailure(err))
	}
	policy := &authorizer.Policy{Enabled: true}
	for _, setting := range described[0].Configs {
		switch setting.Key {
		case "super.users":
			policy.SuperUsers = authorizer.ParseSuperUsers(setting.MaybeValue())
		case "allow.everyone.if.no.acl.found":
			policy.AllowWithoutACL = strings.EqualFold(strings.TrimSpace(setting.MaybeValue()), "true")
		default:
			continue
		}
		if setting.Sensitive {
			return nil, fmt.Errorf("the broker hides %s, which the decision depends on: `firn acl list` shows the ACLs",
				setting.Key)
		}
	}
	return policy, nil
}

func judge(policy *authorizer.Policy, acls []access.ACL, who audit.Who, rights []right) (*verdict, error) {
	found := &verdict{Principal: who.Principal, Allowed: true}
	var rejection error
	for _, right := range rights {
		operations := []access.Operation{right.operation}
		if right.operation == access.All { // expand All, because a DENY rule may apply to any single operation
			operations = access.OperationsOn(right.resource.Type)
		}
		for _, operation := range operations {
			decided := policy.Explain(acls, who, operation, right.resource)
			d := decision{
				Operation: operation.String(), ResourceType: right.resource.Type.String(), ResourceName: right.resource.Name,
				Allowed: decided.Allowed, Reason: decided.String(),
			}
			if decided.Rule != nil {
				d.Rule = new(ruleOf(*decided.Rule))
			}
			found.Decisions = append(found.Decisions, d)
			if found.Allowed && !d.Allowed {
				found.Allowed = false
				rejection = cli.Denied(fmt.Errorf("%s may not %s %s", who.Principal, operation, right.resource))
			}
		}
	}
	return found, rejection
}
