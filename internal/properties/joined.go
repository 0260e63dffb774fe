package properties

import (
	"fmt"
	"regexp"
)

// secretName matches the end of the name of a property that holds a secret.
const secretName = `(?:password|passphrase|secret|token|\.key|\.pem|jaas\.config|user\.info)`

// checkLineBreaks rejects a secret that was appended to a file without a final line break. It would be part of another
// property's value, such as a path or an address, which errors and statuses show.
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
