package view

// PathSession answers GET with the caller's Session, also without a login. POST takes a Login and sets the cookie of a
// session; DELETE ends it.
const PathSession = "/api/v1/session"

// HeaderConsole marks a call of a page that asks for logins itself: a 401 then makes no browser ask for a password.
const HeaderConsole = "X-Requested-With"

// Login is a name with its password, or a bearer token.
type Login struct {
	Name     string `json:"name,omitempty"`     // of a PLAIN or SCRAM user
	Password string `json:"password,omitempty"` // of that user
	Token    string `json:"token,omitempty"`    // a bearer token, in place of both
}

// Session says who calls, and what this listener lets it do.
type Session struct {
	Principal  string `json:"principal"`   // such as `User:alice`; empty while a login is needed
	By         string `json:"by"`          // `none`, `session`, `basic`, `bearer` or `certificate`
	NeedsLogin bool   `json:"needs_login"` // other calls get 401 until the caller has logged in
	NoLogin    string `json:"no_login"`    // why a session cannot be had here; empty if it can
	ExpiresAt  int64  `json:"expires_at"`  // end of the session; 0 without one
	ReadOnly   string `json:"read_only"`   // why this listener changes nothing; empty if it does
	Authorizer bool   `json:"authorizer"`  // ACLs are in force
	Broker     int32  `json:"broker"`      // the node that has answered
}

// Action says whether the caller may do something.
type Action struct {
	Allowed bool   `json:"allowed"`
	Why     string `json:"why,omitempty"` // not: the right that is missing, or what else is in the way
}

// Page is the part of a list that an answer has. Lists take ?search= (a part of the name, in any case), ?sort=,
// ?order=asc or desc, ?page= (from 1) and ?size= (50, at most 1000).
type Page struct {
	Number int `json:"number"` // from 1; the last one if a later one was asked for
	Size   int `json:"size"`   // most rows of a page
	Total  int `json:"total"`  // rows of all pages
}

// Done answers a change that has nothing else to show.
type Done struct {
	Done string `json:"done"` // what was done, as a sentence
}
