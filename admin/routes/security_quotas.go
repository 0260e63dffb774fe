package routes

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/security/access"
)

// defaultName is the entity name of a default quota, as in Kafka's tools. That quota applies to each user, client id or
// address without its own.
const defaultName = "<default>"

func nameOf(name access.Name) string {
	if name.Kind == access.DefaultName {
		return defaultName
	}
	return name.Text
}

func (a *Security) quotas(r *http.Request, c *call.Caller) (shown view.Quotas, err error) {
	if err := c.Need(access.DescribeConfigs, acl.Cluster()); err != nil {
		return shown, err
	}
	look, fits := a.Cluster.Look(), call.Search(r)
	highest := map[access.Quota]float64{} // highest usage of each quota; the keys have Value 0
	for _, use := range look.QuotaUses(r.Context()) {
		quota := access.Quota{Entity: use.Entity, Key: use.Key}
		highest[quota] = max(highest[quota], use.Rate)
	}
	for quota := range look.Image.Quotas() {
		one := view.Quota{
			User: nameOf(quota.Entity.User), ClientID: nameOf(quota.Entity.ClientID), IP: nameOf(quota.Entity.IP),
			Key: quota.Key.String(), Value: quota.Value,
		}
		quota.Value = 0
		if fits(one.User) || fits(one.ClientID) || fits(one.IP) {
			shown.Quotas = append(shown.Quotas, view.QuotaUse{Quota: one, Use: highest[quota]})
		}
	}
	name := func(q view.QuotaUse) string { return q.Quota.User + " " + q.Quota.ClientID + " " + q.Quota.IP }
	slices.SortFunc(shown.Quotas, func(a, b view.QuotaUse) int {
		return cmp.Or(strings.Compare(name(a), name(b)), strings.Compare(a.Quota.Key, b.Quota.Key))
	})
	shown.Silent, shown.Alter = look.Silent(), c.Change(access.AlterConfigs, acl.Cluster())
	shown.Quotas, shown.Page, err = call.List(r, shown.Quotas, call.Orders[view.QuotaUse]{
		"name": call.ByText(name), "use": call.ByNumber(func(q view.QuotaUse) float64 { return q.Use / q.Quota.Value }),
	}, "name")
	return shown, err
}

func setQuota(r *http.Request, c *call.Caller) (done view.Done, err error) {
	if err := c.Need(access.AlterConfigs, acl.Cluster()); err != nil {
		return done, err
	}
	var asked view.Quota
	if err := call.Read(r, &asked); err != nil {
		return done, err
	}
	if asked.User != "" && asked.Value != 0 { // a quota that matches nobody can still be removed
		if err := access.CheckUserName(asked.User); err != nil {
			return done, call.Reject(http.StatusBadRequest, "%w", err)
		}
	}
	entry := kmsg.AlterClientQuotasRequestEntry{
		Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: asked.Key, Value: asked.Value, Remove: asked.Value == 0}},
	}
	for i, name := range []string{asked.User, asked.ClientID, asked.IP} {
		part := kmsg.AlterClientQuotasRequestEntryEntity{Type: access.EntityTypes()[i]}
		if name != defaultName {
			part.Name = &name
		}
		if name != "" {
			entry.Entity = append(entry.Entity, part)
		}
	}
	response, err := call.Ask[*kmsg.AlterClientQuotasResponse](r.Context(), c, c.Here(), 1,
		&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{entry}})
	if err != nil {
		return done, err
	}
	answer, err := call.Only(response.Entries)
	switch err = cmp.Or(err, call.KafkaError(answer.ErrorCode, answer.ErrorMessage)); {
	case err != nil:
		return done, err
	case asked.Value == 0:
		return call.Done("Removed quota %s.", asked.Key)
	}
	return call.Done("Set quota %s.", asked.Key)
}
