package kafka

import "strings"

// ImportPrefix is the prefix of the group id and the transactional id that `firn import` uses to store its progress.
const ImportPrefix = "firn-import-"

// IsImportPosition reports whether a group stores the progress of `firn import` or `firn replay`. Such a group commits
// a row number or a counter, not a partition offset, so it has no lag and cannot be compared with the end of a log. Its
// offsets do not expire.
func IsImportPosition(group string) bool { return strings.HasPrefix(group, ImportPrefix) }
