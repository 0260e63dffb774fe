package restore

import (
	"slices"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/command"
)

func takeACLs(t *target) error {
	if breakage.RecoveryKeepsOutdated && t.replaces {
		return nil
	}
	var commands []command.Command
	for some := range slices.Chunk(slices.Collect(t.outdated().ACLs()), command.MaxAccessChanges) {
		commands = append(commands, command.AlterACLs{Remove: some})
	}
	for some := range slices.Chunk(t.from.Access.ACLs, command.MaxAccessChanges) {
		commands = append(commands, command.AlterACLs{Add: some})
	}
	return t.apply(commands...)
}

func takeUsers(t *target) error {
	var commands []command.Command
	for credential := range t.outdated().Credentials() {
		commands = append(commands, command.AlterCredentials{Remove: []access.CredentialID{credential.ID()}})
	}
	for some := range slices.Chunk(t.from.Access.Credentials, command.MaxAccessChanges) {
		commands = append(commands, command.AlterCredentials{Set: some})
	}
	return t.apply(commands...)
}

func takeQuotas(t *target) error {
	var commands []command.Command
	for quota := range t.outdated().Quotas() {
		quota.Value = 0
		commands = append(commands, command.AlterQuotas{Quotas: []access.Quota{quota}})
	}
	for some := range slices.Chunk(t.from.Access.Quotas, command.MaxAccessChanges) {
		commands = append(commands, command.AlterQuotas{Quotas: some})
	}
	return t.apply(commands...)
}

// reportAccess adds the numbers of restored ACLs, users and quotas to the report. None are restored if topics are added
// to an existing node.
func (r *restoration) reportAccess(report *RestoreReport) {
	from := &r.plan.Access
	if r.existing && len(r.options.Topics) > 0 {
		report.ACLsLeftOut = len(from.ACLs)
		return
	}
	report.ACLs, report.Credentials, report.Quotas = len(from.ACLs), len(from.Credentials), len(from.Quotas)
}
