package security

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// The quota entity types, as the protocol and the flags name them.
const (
	kindUser   = "user"
	kindClient = "client-id"
	kindIP     = "ip"
)

func kinds() []string { return []string{kindUser, kindClient, kindIP} }

// entity is a quota entity. It maps each entity type to a name, or to nil for that type's default.
type entity map[string]*string

func (e entity) String() string {
	var parts []string
	for _, kind := range kinds() {
		if name, counts := e[kind]; name != nil {
			parts = append(parts, kind+"="+*name)
		} else if counts {
			parts = append(parts, kind+"=<default>")
		}
	}
	return strings.Join(parts, ",")
}

func (e entity) components() (components kadm.ClientQuotaEntity) {
	for _, kind := range cli.SortedKeys(e) {
		components = append(components, kadm.ClientQuotaEntityComponent{Type: kind, Name: e[kind]})
	}
	return components
}

func (e entity) filter() (filter []kadm.DescribeClientQuotaComponent) {
	const matchDefault = 1 // the DescribeClientQuotas match type for the default entity; 0 matches an exact name
	for _, component := range e.components() {
		match := kadm.DescribeClientQuotaComponent{Type: component.Type, MatchName: component.Name}
		if component.Name == nil {
			match.MatchType = matchDefault
		}
		filter = append(filter, match)
	}
	return filter
}

// entityFlags are the flags that select a quota entity: --user, --client-id, --ip and --default.
type entityFlags struct {
	command  *cobra.Command
	names    map[string]*string
	defaults *[]string
}

func addEntityFlags(cmd *cobra.Command) *entityFlags {
	flags := cmd.Flags()
	f := &entityFlags{command: cmd, names: map[string]*string{
		kindUser:   flags.String(kindUser, "", "user `NAME`; covers all its clients unless --client-id is set"),
		kindClient: flags.String(kindClient, "", "client `ID`"),
		kindIP:     flags.String(kindIP, "", "client IP `ADDRESS`"),
	}, defaults: flags.StringSlice("default", nil,
		"the default for entities of this `KIND` without a quota of their own: user, client-id or ip")}
	cli.CompleteFlag(cmd, "default", kinds()...)
	return f
}

// optional returns the entity that the flags name, which may be empty.
func (f *entityFlags) optional() (entity, error) {
	named := entity{}
	for _, kind := range *f.defaults {
		if !slices.Contains(kinds(), kind) {
			return nil, fmt.Errorf("unknown --default %q: use one of %s", kind, strings.Join(kinds(), ", "))
		}
		named[kind] = nil
	}
	for _, kind := range kinds() {
		if !f.command.Flags().Changed(kind) {
			continue
		}
		name := *f.names[kind]
		if kind == kindUser {
			name = strings.TrimPrefix(name, "User:") // also accept a principal in ACL form, User:NAME
		}
		if _, twice := named[kind]; twice || name == "" {
			return nil, fmt.Errorf("use either --%s with a name, or --default %s", kind, kind)
		}
		named[kind] = &name
	}
	if _, ip := named[kindIP]; ip && len(named) > 1 {
		return nil, errors.New("an IP address cannot be combined with a user or a client id")
	}
	return named, nil
}

// required is like optional, but rejects an empty entity.
func (f *entityFlags) required() (entity, error) {
	named, err := f.optional()
	if err == nil && len(named) == 0 {
		return nil, errors.New("missing entity: use --user, --client-id, --ip or --default")
	}
	return named, err
}
