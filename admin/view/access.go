package view

// The paths of the routes about users, ACLs, quotas and denials.
const (
	PathUsers    = "/api/v1/users"
	PathACLs     = "/api/v1/acls"
	PathACLCheck = "/api/v1/acls/check"
	PathQuotas   = "/api/v1/quotas"
	PathDenials  = "/api/v1/denials"
)

// Users is a page of the users that can authenticate with a password.
type Users struct {
	Page  Page   `json:"page"`
	Users []User `json:"users"`
	Alter Action `json:"alter"`
}

// User is a SASL user.
type User struct {
	Name       string   `json:"name"`
	Mechanisms []string `json:"mechanisms"` // such as `SCRAM-SHA-512`; `PLAIN` users are defined in the node's settings
	Super      bool     `json:"super"`      // whether the user is in `super.users`
}

// UserChange is a request to add a user or change its password.
type UserChange struct {
	Password string `json:"password"`
	// SCRAM mechanisms; by default both `SCRAM-SHA-256` and `SCRAM-SHA-512`.
	Mechanisms []string `json:"mechanisms,omitempty"`
}

// ACLs is a page of ACLs.
type ACLs struct {
	Page       Page     `json:"page"`
	ACLs       []ACL    `json:"acls"`
	Authorizer bool     `json:"authorizer"`  // whether ACLs are enforced
	SuperUsers []string `json:"super_users"` // exempt from ACLs; empty without DescribeConfigs on the cluster
	Alter      Action   `json:"alter"`
}

// ACL allows or denies an operation. In requests, names such as `READ` or `TOPIC` are case-insensitive, and `alice` is
// short for `User:alice`.
type ACL struct {
	Principal    string `json:"principal"`     // such as `User:alice` or `User:*`
	Host         string `json:"host"`          // an address, a range or `*` (the default)
	Permission   string `json:"permission"`    // `ALLOW` (the default) or `DENY`
	Operation    string `json:"operation"`     // such as `READ`, `DESCRIBE_CONFIGS` or `ALL`
	ResourceType string `json:"resource_type"` // such as `TOPIC`, `GROUP`, `CLUSTER` or `TRANSACTIONAL_ID`
	Pattern      string `json:"pattern"`       // `LITERAL` (the default) or `PREFIXED`
	Resource     string `json:"resource"`      // a name, a prefix or `*`; not needed for the cluster
}

// ACLChange lists ACLs to add or remove.
type ACLChange struct {
	ACLs []ACL `json:"acls"`
}

// ACLDecision is the result of a permission check.
type ACLDecision struct {
	Allowed bool   `json:"allowed"`
	Reason  string `json:"reason"`
	Rule    *ACL   `json:"rule"` // the deciding ACL, if there is one
}

// Quotas is a page of quotas.
type Quotas struct {
	Page   Page       `json:"page"`
	Quotas []QuotaUse `json:"quotas"`
	Silent []int32    `json:"silent"` // brokers that did not respond
	Alter  Action     `json:"alter"`
}

// Quota is one limit, which each broker enforces separately.
type Quota struct {
	User     string  `json:"user,omitempty"`      // a name, or `<default>` for each user without its own quota
	ClientID string  `json:"client_id,omitempty"` // a client id, or `<default>`
	IP       string  `json:"ip,omitempty"`        // an address, or `<default>`
	Key      string  `json:"key"`                 // such as `producer_byte_rate`
	Value    float64 `json:"value"`
}

// QuotaUse is a quota and its current usage.
type QuotaUse struct {
	Quota Quota   `json:"quota"`
	Use   float64 `json:"use"` // highest usage by one client on one broker in the last 10 s, in the quota's unit
}

// Denials lists the recent authorization failures of all brokers, newest first. Brokers keep them only in memory; the
// audit log has older ones.
type Denials struct {
	Denials []Denial `json:"denials"`
	Silent  []int32  `json:"silent"` // brokers that did not respond
}

// Denial is an authorization failure, with the number of times that it occurred.
type Denial struct {
	At           int64  `json:"at"`    // time of the last occurrence
	Times        int64  `json:"times"` // number of occurrences
	Broker       int32  `json:"broker"`
	Principal    string `json:"principal"`
	Host         string `json:"host"`
	Operation    string `json:"operation"`
	ResourceType string `json:"resource_type"`
	Resource     string `json:"resource"`
	API          string `json:"api"` // a Kafka API or an HTTP route
	Reason       string `json:"reason"`
}
