package restore

import (
	"slices"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// accessCommands bring back ACLs, credentials and quotas.
func accessCommands(from *checkpoint.Access) []command.Command {
	var commands []command.Command
	for some := range slices.Chunk(from.ACLs, command.MaxAccessChanges) {
		commands = append(commands, command.AlterACLs{Add: some})
	}
	for some := range slices.Chunk(from.Credentials, command.MaxAccessChanges) {
		commands = append(commands, command.AlterCredentials{Set: some})
	}
	for some := range slices.Chunk(from.Quotas, command.MaxAccessChanges) {
		commands = append(commands, command.AlterQuotas{Quotas: some})
	}
	return commands
}

// reportAccess says what becomes of them. A node to which topics are added keeps its own.
func (r *restoration) reportAccess(report *RestoreReport) {
	from := &r.plan.Access
	if r.existing && len(r.options.Topics) > 0 {
		report.ACLsLeftOut = len(from.ACLs)
		return
	}
	report.ACLs, report.Credentials, report.Quotas = len(from.ACLs), len(from.Credentials), len(from.Quotas)
}
