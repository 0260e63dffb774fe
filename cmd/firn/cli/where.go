package cli

import (
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/schema"
)

// The help texts of the flags for expressions.
const (
	WhereHelp = "select only records for which a CEL `EXPRESSION` is true, such as 'status == \"failed\" && amount > 100'"

	SkipWhereErrorsHelp = "leave out the records that --where cannot evaluate or decode, instead of stopping"
)

// WhereRegistryError converts the error of RegistryFlag.Open for an expression. If there is no registry, the record is
// undecodable. Any other failure stops the command.
func WhereRegistryError(err error) error {
	if errors.Is(err, ErrNoRegistry) {
		return errors.New("it appears to have a schema id, but no schema registry is known: use --registry URL")
	}
	return fmt.Errorf("%w: %w", schema.ErrUnavailable, err)
}
