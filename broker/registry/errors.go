package registry

import (
	"errors"
	"fmt"
)

// ErrSourceUnknown means that a registry that is copied by a link cannot tell whether it has all schemas of the source
// cluster, because the copy has stopped or the source does not respond.
var ErrSourceUnknown = errors.New("the schemas of the link's source are unknown")

// The error codes of the REST API. The first three digits are the HTTP status.
const (
	SubjectNotFound       = 40401
	VersionNotFound       = 40402
	SchemaNotFound        = 40403
	SubjectSoftDeleted    = 40404
	SubjectNotSoftDeleted = 40405
	VersionSoftDeleted    = 40406
	VersionNotSoftDeleted = 40407
	ConfigNotFound        = 40408
	ModeNotFound          = 40409
	Incompatible          = 409
	InvalidSchema         = 42201
	InvalidVersion        = 42202
	InvalidLevel          = 42203
	InvalidMode           = 42204
	NotPermitted          = 42205
	ReferenceExists       = 42206
	InvalidSubject        = 42208
	AmbiguousID           = 42290 // a firn extension
	Forbidden             = 40301
	StoreError            = 50001
)

// Error is an error of the REST API, and the body of its response.
type Error struct {
	Code    int    `json:"error_code"`
	Message string `json:"message"`
}

// Errorf returns an *Error with the given code and a formatted message.
func Errorf(code int, format string, args ...any) error {
	return &Error{code, fmt.Sprintf(format, args...)}
}

func (e *Error) Error() string { return e.Message }

// Status returns the HTTP status.
func (e *Error) Status() int {
	if e.Code >= 10000 {
		return e.Code / 100
	}
	return e.Code
}

func noSubject(subject string) error {
	return Errorf(SubjectNotFound, "Subject '%s' not found.", subject)
}
