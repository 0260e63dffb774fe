package view

// The paths of who may do what. Changes answer with Done.
const (
	// PathUsers answers GET with Users. PathUsers + "/{name}" takes a UserChange by PUT, and DELETE ?confirm=NAME.
	PathUsers = "/api/v1/users"
	// PathACLs answers GET with ACLs: ?principal=, and ?resource_type= with ?resource= for those that touch a resource.
	// POST adds the ACLs of an ACLChange, DELETE removes them.
	PathACLs = "/api/v1/acls"
	// PathACLCheck answers GET ?principal=&operation=&resource_type=&resource=&host= with an ACLDecision.
	PathACLCheck = "/api/v1/acls/check"
	// PathQuotas answers GET with Quotas: ?sort= is name or use. PUT takes a Quota; one of 0 is removed.
	PathQuotas = "/api/v1/quotas"
	// PathDenials answers GET with Denials.
	PathDenials = "/api/v1/denials"
)

// Users is a page of those who can log in by a password.
type Users struct {
	Page  Page   `json:"page"`
	Users []User `json:"users"`
	Alter Action `json:"alter"`
}

// User is somebody who can log in.
type User struct {
	Name       string   `json:"name"`
	Mechanisms []string `json:"mechanisms"` // such as `SCRAM-SHA-512`; `PLAIN` users are in the node's settings
	Super      bool     `json:"super"`      // in `super.users`
}

// UserChange adds a user, or changes its password.
type UserChange struct {
	Password   string   `json:"password"`
	Mechanisms []string `json:"mechanisms,omitempty"` // of SCRAM; none: both
}

// ACLs is a page of ACLs, by principal and resource, or with ?sort=resource the other way.
type ACLs struct {
	Page       Page     `json:"page"`
	ACLs       []ACL    `json:"acls"`
	Authorizer bool     `json:"authorizer"`  // ACLs are in force
	SuperUsers []string `json:"super_users"` // whom no ACL binds; empty without DescribeConfigs on the cluster
	Alter      Action   `json:"alter"`
}

// ACL allows or denies an operation. Its words are Kafka's; requests may have them in any case.
type ACL struct {
	Principal    string `json:"principal"`     // such as `User:alice` or `User:*`
	Host         string `json:"host"`          // an address, a range or `*`, which is the default
	Permission   string `json:"permission"`    // `ALLOW`, which is the default, or `DENY`
	Operation    string `json:"operation"`     // such as `READ`, `DESCRIBE_CONFIGS` or `ALL`
	ResourceType string `json:"resource_type"` // `TOPIC`, `GROUP`, `CLUSTER` or `TRANSACTIONAL_ID`
	Pattern      string `json:"pattern"`       // `LITERAL`, which is the default, or `PREFIXED`
	Resource     string `json:"resource"`      // a name, a prefix or `*`; the cluster needs none
}

// ACLChange names ACLs to add or to remove.
type ACLChange struct {
	ACLs []ACL `json:"acls"`
}

// ACLDecision says whether somebody may do something.
type ACLDecision struct {
	Allowed bool   `json:"allowed"`
	Reason  string `json:"reason"`
	Rule    *ACL   `json:"rule"` // that decides; null if none does
}

// Quotas is a page of quotas.
type Quotas struct {
	Page   Page       `json:"page"`
	Quotas []QuotaUse `json:"quotas"`
	Silent []int32    `json:"silent"` // brokers that have not answered
	Alter  Action     `json:"alter"`
}

// Quota is one limit, which holds on each broker.
type Quota struct {
	User     string  `json:"user,omitempty"`      // a name, or `<default>` for each without a quota of its own
	ClientID string  `json:"client_id,omitempty"` // likewise
	IP       string  `json:"ip,omitempty"`        // likewise
	Key      string  `json:"key"`                 // such as `producer_byte_rate`
	Value    float64 `json:"value"`
}

// QuotaUse is a quota with how much of it is taken.
type QuotaUse struct {
	Quota Quota   `json:"quota"`
	Use   float64 `json:"use"` // in its unit: the most that one client has taken of one broker, in the last 10 s
}

// Denials are the latest refusals of all brokers, the newest first.
type Denials struct {
	Denials []Denial `json:"denials"`
	Silent  []int32  `json:"silent"` // brokers that have not answered
}

// Denial is a refusal, and those like it.
type Denial struct {
	At           int64  `json:"at"`    // of the last one; the newest first
	Times        int64  `json:"times"` // how often it was refused
	Broker       int32  `json:"broker"`
	Principal    string `json:"principal"`
	Host         string `json:"host"`
	Operation    string `json:"operation"`
	ResourceType string `json:"resource_type"`
	Resource     string `json:"resource"`
	API          string `json:"api"` // a request of Kafka's, or a route
	Reason       string `json:"reason"`
}
