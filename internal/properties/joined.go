package properties

import (
	"fmt"
	"regexp"
)

// secretName matches the end of the name of a property that holds a secret.
const secretName = `(?:password|passphrase|secret|token|\.key|\.pem|jaas\.config|user\.info)`

// checkLineBreaks returns an error if the value of a non-secret property seems to contain a secret property. This
// happens when a line is appended to a file that lacks a final line break. The secret would then leak as part of a
// value, such as a path or an address, that errors and statuses show.
func checkLineBreaks(entries []Entry) error {
	holdsSecret := regexp.MustCompile(secretName + `$`)
	joined := regexp.MustCompile(`(?:sasl|ssl|auth|firn)\.[a-z0-9_.-]*` + secretName + `\s*[=:]`)
	for _, entry := range entries {
		if joined.MatchString(entry.Value) && !holdsSecret.MatchString(entry.Name) {
			return fmt.Errorf("%s: the value of %s contains another property: add the missing line break", entry.Origin,
				entry.Name)
		}
	}
	return nil
}
