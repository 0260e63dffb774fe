package access

import "testing"

func TestAnACLThatCannotMatchIsAMistake(t *testing.T) {
	for name, test := range map[string]struct {
		change  func(*ACL)
		matches bool
	}{
		"plain":             {func(*ACL) {}, true},
		"all topics":        {func(a *ACL) { a.Resource.Name = "*" }, true},
		"all users":         {func(a *ACL) { a.Principal = Everybody }, true},
		"a subject":         {func(a *ACL) { a.Principal = "User:CN=*.example.com, O=a:b" }, true},
		"a range":           {func(a *ACL) { a.Host = "10.0.0.0/8" }, true},
		"a group with ,":    {func(a *ACL) { a.Resource = Resource{Group, "a, b"} }, true},
		"a schema subject":  {func(a *ACL) { a.Resource.Name = "shop/money.proto" }, true},
		"a padded topic":    {func(a *ACL) { a.Resource.Name = "salaries " }, false},
		"a glob":            {func(a *ACL) { a.Resource.Name = "sal*" }, false},
		"a glob inside":     {func(a *ACL) { a.Resource.Name = "s*s" }, false},
		"a list":            {func(a *ACL) { a.Resource.Name = "a,b" }, false},
		"the prefix *":      {func(a *ACL) { a.Resource.Name, a.Pattern = "*", Prefixed }, false},
		"a host name":       {func(a *ACL) { a.Host = "app.example.com" }, false},
		"lower-case user:":  {func(a *ACL) { a.Principal = "user:alice" }, false},
		"User: twice":       {func(a *ACL) { a.Principal = "User:User:alice" }, false},
		"a space":           {func(a *ACL) { a.Principal = "User: alice" }, false},
		"a glob of users":   {func(a *ACL) { a.Principal = "User:al*" }, false},
		"another operation": {func(a *ACL) { a.Operation = ClusterAction }, false},
	} {
		rule := ACL{Resource{Topic, "salaries"}, Literal, "User:alice", Wildcard, Read, Deny}
		test.change(&rule)
		if err := rule.CheckMatches(); (err == nil) != test.matches {
			t.Errorf("%s: %v", name, err)
		}
	}
}
