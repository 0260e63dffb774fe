package security

import (
	"errors"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/security/access"
)

// ACLCommand is `firn acl`.
//
// It adds, lists and removes ACLs through the Kafka protocol, and reports which ACL decides a request. It has no
// authorization logic: it calls broker/auth/acl, as a broker does.
func ACLCommand() *cobra.Command {
	return cli.CommandGroup(&cobra.Command{
		Use: "acl", Short: "Manage ACLs and check permissions",
		Long: "Add, list, remove and check ACLs. USER is a name, a principal such as User:alice, or '*' for all users.",
	}, addACLCommand(), listACLsCommand(), removeCommand(), checkCommand())
}

// rules are the ACLs that a command has found, added or removed.
type rules struct {
	ACLs []rule `json:"acls"`
}

// rule is an ACL as printed, with Kafka's names for its values.
type rule struct {
	Principal    string `json:"principal"`
	Permission   string `json:"permission"`
	Operation    string `json:"operation"`
	ResourceType string `json:"resource_type"`
	ResourceName string `json:"resource_name"`
	Pattern      string `json:"pattern"`
	Host         string `json:"host"`
}

func ruleOf(a access.ACL) rule {
	return rule{
		Principal: a.Principal, Permission: a.Permission.String(), Operation: a.Operation.String(), Host: a.Host,
		ResourceType: a.Resource.Type.String(), ResourceName: a.Resource.Name, Pattern: a.Pattern.String(),
	}
}

func (r rule) row() []string {
	return []string{r.Principal, r.ResourceType, r.ResourceName, r.Pattern, r.Permission, r.Operation, r.Host}
}

func shownACL(acls []access.ACL) *rules {
	all := make([]rule, len(acls))
	for i, a := range acls {
		all[i] = ruleOf(a)
	}
	slices.SortFunc(all, func(a, b rule) int { return slices.Compare(a.row(), b.row()) })
	return &rules{ACLs: slices.Compact(all)}
}

func (r *rules) WriteText(w io.Writer) error {
	var rows [][]string
	for _, one := range r.ACLs {
		rows = append(rows, one.row())
	}
	return cli.Table(w, []string{"PRINCIPAL", "RESOURCE", "NAME", "PATTERN", "PERMISSION", "OPERATION", "HOST"}, rows)
}

func addACLCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add USER…",
		Short: "Allow or deny operations on resources",
		Example: "  firn acl add alice --producer --topic flights\n" +
			"  firn acl add bob --consumer --prefix --topic flights --group billing\n" +
			"  firn acl add '*' --deny --operation delete --topic flights",
		Args: cli.Takes(cobra.MinimumNArgs(1)),
	}
	selected, brokers := addRuleFlags(cmd), cli.AddBrokerFlag(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, users []string) (*rules, error) {
		wanted, err := selected.rules(users)
		for i := 0; err == nil && i < len(wanted); i++ {
			err = wanted[i].CheckMatches()
		}
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		client, err := brokers.Connect(cmd.Context())
		if err != nil {
			return nil, err
		}
		defer client.Close()
		return create(client, wanted)
	})
}

func listACLsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list [USER…]", Aliases: []string{"ls"},
		Short: "List all ACLs, or those that apply to given users and resources",
		Long:  "List ACLs. For a user or a resource, this includes ACLs that match it by prefix or by '*'.",
	}
	selected, brokers := addResourceFlags(cmd), cli.AddBrokerFlag(cmd)
	return cli.PrintConnected(cmd, brokers, func(client *cli.Session, users []string) (*rules, error) {
		found, err := describeACLs(client, selected.resources())
		if err != nil {
			return nil, err
		}
		if len(users) > 0 {
			found = ofUsers(found, append(slices.Clone(users), access.Everybody))
		}
		return shownACL(found), nil
	})
}

func ofUsers(acls []access.ACL, users []string) []access.ACL {
	return slices.DeleteFunc(acls, func(a access.ACL) bool {
		return !slices.ContainsFunc(users, func(user string) bool { return access.PrincipalOf(user) == a.Principal })
	})
}

func removeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "remove USER…", Aliases: []string{"delete"},
		Short:   "Remove the ACLs that `add` creates with the same flags, or all ACLs of users",
		Example: "  firn acl remove alice --producer --topic flights\n  firn acl remove bob --all",
		Args:    cli.Takes(cobra.MinimumNArgs(1)),
	}
	all := cmd.Flags().Bool("all", false, "remove all ACLs that name these users, including deny rules")
	selected, brokers := addRuleFlags(cmd), cli.AddBrokerFlag(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, users []string) (_ *rules, err error) {
		var named []access.ACL
		narrowing := []string{"operation", "producer", "consumer", "prefix", "deny", "host"}
		if !*all {
			named, err = selected.rules(users)
		} else if len(selected.resources()) > 0 || slices.ContainsFunc(narrowing, cmd.Flags().Changed) {
			err = errors.New("--all removes all ACLs of the users: omit it to remove only some")
		}
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		client, err := brokers.Connect(cmd.Context())
		if err != nil {
			return nil, err
		}
		defer client.Close()
		if *all {
			if named, err = describeACLs(client, nil); err != nil {
				return nil, err
			}
			named = ofUsers(named, users)
		}
		return remove(client, named)
	})
}
