package settings

// Unenforced returns a warning that explains the consequence of firn ignoring a policy, quota or authentication
// setting. It returns "" for all other settings.
func Unenforced(name string) string {
	const classes = "firn does not load Java classes, so "
	switch name {
	case "create.topic.policy.class.name":
		return classes + "every valid topic can be created; restrict that with ACLs"
	case "alter.config.policy.class.name":
		return classes + "every valid setting change is accepted; restrict that with ACLs"
	case "client.quota.callback.class":
		return classes + "only the quotas that are stored in the cluster apply"
	case "delegation.token.secret.key":
		return "firn does not support delegation tokens, so clients cannot authenticate with them"
	}
	return ""
}
