package view

// PathSession is the path of the caller's [Session].
const PathSession = "/api/v1/session"

// HeaderConsole marks a request from a page with its own login form. A 401 then triggers no browser password prompt.
const HeaderConsole = "X-Requested-With"

// Login contains a user name and password, or a bearer token.
type Login struct {
	Name     string `json:"name,omitempty"`     // a PLAIN or SCRAM user
	Password string `json:"password,omitempty"` // that user's password
	Token    string `json:"token,omitempty"`    // a bearer token, instead of the name and password
}

// Session describes the caller, and what this listener allows.
type Session struct {
	Principal string `json:"principal"` // such as `User:alice`; empty if the caller has yet to authenticate
	// How the caller authenticated: `none`, `session`, `basic`, `bearer` or `certificate`.
	By         string `json:"by"`
	NeedsLogin bool   `json:"needs_login"` // true if other routes return 401 until the caller authenticates
	NoLogin    string `json:"no_login"`    // why this listener cannot open a session; empty if it can
	ExpiresAt  int64  `json:"expires_at"`  // when the session expires; 0 without a session
	ReadOnly   string `json:"read_only"`   // why this listener is read-only; empty if it is not
	Authorizer bool   `json:"authorizer"`  // whether ACLs are enforced
	Broker     int32  `json:"broker"`      // the node that responded
}

// Action reports whether the caller can perform an operation.
type Action struct {
	Allowed bool   `json:"allowed"`
	Why     string `json:"why,omitempty"` // why the operation is not allowed, such as a missing permission
}

// Page describes the part of a list that a response contains.
type Page struct {
	Number int `json:"number"` // page number, from 1; a request beyond the end gets the last page
	Size   int `json:"size"`   // maximum rows per page
	Total  int `json:"total"`  // rows on all pages
}

// Done is the response to a change that has no other result.
type Done struct {
	Done string `json:"done"` // a sentence that describes the change
}
