package registry

// Operation is the kind of a Change. Its values are sent between nodes.
type Operation string

// The values of Operation.
const (
	Register      Operation = "register"
	DeleteVersion Operation = "delete version"
	DeleteSubject Operation = "delete subject"
	SetConfig     Operation = "set config"
	DeleteConfig  Operation = "delete config"
	SetMode       Operation = "set mode"
	DeleteMode    Operation = "delete mode"
)

// Change is a request to modify the registry. The names of its fields are part of the protocol between nodes.
type Change struct {
	Operation Operation
	Subject   string // "" for the configuration or mode of the registry
	Schema    Schema
	GUID      string // the GUID to register the schema under; ignored unless ID is set
	// ID and Version are 0 unless the request specifies them.
	ID, Version                 int32
	Normalize, Permanent, Force bool
	Config                      Config
	Mode                        string
	User                        string // the principal whose share of the memory budget is charged
}

// Repeatable reports whether the change may be sent again after an unknown outcome. A repeated deletion would fail,
// or delete the next version.
func (c *Change) Repeatable() bool {
	return c.Operation == Register || c.Operation == SetConfig || c.Operation == SetMode
}

// Result is the response to a Change. The names of its fields are part of the protocol between nodes.
type Result struct {
	Changed  bool  // whether any record was written
	ID       int32 // ID, GUID and Schema describe the registered schema
	GUID     string
	Schema   Schema
	Versions []int32 // the registered version, or those that were deleted
	Config   Config  // the deleted configuration, or the compatibility level after SetConfig
	Mode     string  // the mode that was set or deleted
}

// Decision holds the records that carry out a Change, and the Result to return once they are committed.
type Decision struct {
	Records []Record
	Result  Result
}

// Decide returns the records for a change without applying them. The state must have applied all of _schemas, and must
// not change during the call. A newly generated schema id is above lastID and above every id of the default context.
func (s *State) Decide(c Change, lastID int64) (Decision, error) {
	if err := CheckContext(c.Subject); err != nil {
		return Decision{}, err
	}
	switch c.Operation {
	case Register:
		draft := s.Draft(c)
		defer draft.Close()
		return draft.Decide(s, lastID)
	case DeleteVersion:
		return s.deleteVersion(c)
	case DeleteSubject:
		return s.deleteSubject(c)
	case SetConfig:
		return s.setConfig(c)
	case DeleteConfig:
		return s.deleteConfig(c)
	case SetMode:
		return s.setMode(c)
	case DeleteMode:
		return s.deleteMode(c)
	}
	return Decision{}, Errorf(NotPermitted, "The operation %q is not supported: upgrade all nodes.", c.Operation)
}
