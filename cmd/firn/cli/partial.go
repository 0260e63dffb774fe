package cli

// Partial is the error of a command that has done its work but for some things, which err names: ExitPartial.
func Partial(err error) error { return partialError{err} }
