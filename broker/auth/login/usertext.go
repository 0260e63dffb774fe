package login

import (
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/textfile"
)

// maxListedUsers limits the users in the bootstrap file, so that hashing their passwords at each start takes under a
// second.
const maxListedUsers = 100

// ParseUserList parses the contents of firn.bootstrap.user.file. Each line is either NAME:PASSWORD, which yields
// credentials for both SCRAM mechanisms, or in the format of ParseAddScram. Errors never quote the input.
func ParseUserList(text string) (all []access.Credential, err error) {
	users := 0
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimLeft(strings.TrimSuffix(line, "\r"), " \t")
		if line == "" || line[0] == '#' {
			continue
		}
		if !textfile.Valid([]byte(line)) {
			return nil, fmt.Errorf("line %d is %w", i+1, textfile.ErrNotUTF8)
		}
		users++
		if users > maxListedUsers {
			return nil, fmt.Errorf("it has more than %d users: add the others with `firn user add`", maxListedUsers)
		}
		credentials, err := parseUserLine(line)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		all = append(all, credentials...)
	}
	if users == 0 {
		return nil, errors.New("it has no NAME:PASSWORD line")
	}
	return all, nil
}

func parseUserLine(line string) ([]access.Credential, error) {
	if strings.HasPrefix(line, "SCRAM-") {
		credential, err := ParseAddScram(line)
		return []access.Credential{credential}, err
	}
	user, password, found := strings.Cut(line, ":")
	if !found {
		return nil, errors.New("expected NAME:PASSWORD")
	}
	return NewCredentials(strings.TrimSpace(user), password, access.MinIterations)
}

var errAddScram = errors.New(`SCRAM-SHA-256=[name=NAME,password=PASSWORD] or the same with SCRAM-SHA-512 is ` +
	`expected, perhaps with iterations, salt, and saltedpassword in place of password; a comma needs "quotes"`)

// ParseAddScram reads an argument of `kafka-storage.sh format --add-scram`. Errors never quote the text.
func ParseAddScram(text string) (credential access.Credential, err error) {
	name, list, _ := strings.Cut(strings.TrimSpace(text), "=[")
	mechanism, known := scramMechanism(name)
	list, closed := strings.CutSuffix(list, "]")
	fields, ok := scramFields(list)
	if !known || !closed || !ok {
		return credential, errAddScram
	}
	credential = blank(fields["name"], mechanism)
	if text, given := fields["iterations"]; given {
		iterations, err := strconv.ParseInt(text, 10, 32)
		if err != nil {
			return credential, errors.New("iterations is not a number")
		}
		credential.Iterations = int32(iterations)
	}
	if text, given := fields["salt"]; given {
		if credential.Salt, err = base64.StdEncoding.DecodeString(text); err != nil {
			return credential, errors.New("salt is not valid base64")
		}
	}
	if fields["saltedpassword"] == "" {
		return derive(credential, fields["password"])
	}
	salted, err := base64.StdEncoding.DecodeString(fields["saltedpassword"])
	if err != nil || len(salted) != hashOf(mechanism)().Size() || fields["salt"] == "" || fields["password"] != "" {
		return credential, errors.New("saltedpassword must be a base64 hash of the mechanism's size, and requires salt and " +
			"no password")
	}
	credential = WithKeys(credential, salted)
	return credential, credential.Validate()
}

func scramFields(list string) (map[string]string, bool) {
	field := regexp.MustCompile(`^\s*(name|password|iterations|salt|saltedpassword)=(?:"(.*?)"|([^,]*))(?:,|$)`)
	fields := map[string]string{}
	for list != "" {
		match := field.FindStringSubmatch(list)
		if match == nil {
			return nil, false
		}
		fields[match[1]], list = match[2]+match[3], list[len(match[0]):]
	}
	return fields, true
}
