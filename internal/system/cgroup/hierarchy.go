package cgroup

import (
	"bufio"
	"bytes"
	"io/fs"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
)

// controller is a cgroup controller, with functions that read its limit from a group's directory in v1 and v2.
type controller struct {
	name   string
	v1, v2 func(files fs.FS, folder string) int64
}

// least returns the lowest limit that the controller places on this process or its parent groups, and whether there is
// any limit.
func (c controller) least(files fs.FS) (limit int64, found bool) {
	least := int64(math.MaxInt64)
	for _, at := range c.hierarchies(files) {
		// The limits of parent groups apply too. Groups above the mount point are not visible.
		for folder := path.Join(at.mount, at.group); ; folder = path.Dir(folder) {
			least = min(least, at.limit(files, folder))
			if folder == at.mount || folder == "." {
				break
			}
		}
	}
	return least, least < unlimited
}

// unlimited is the threshold for "no limit", which cgroup v1 reports as the largest int64 rounded down to whole pages.
const unlimited = 1 << 60

// hierarchy is a cgroup tree and this process's group in it. A machine has a v1 tree, a v2 tree, or both, in which case
// only one has the controller.
type hierarchy struct {
	mount string // the mount point, without the leading slash
	group string // relative to mount
	limit func(files fs.FS, folder string) int64
}

func (c controller) hierarchies(files fs.FS) (found []hierarchy) {
	groups, err := fs.ReadFile(files, "proc/self/cgroup")
	if err != nil {
		return nil
	}
	mounts, err := fs.ReadFile(files, "proc/self/mountinfo")
	if err != nil {
		return nil
	}
	for line := range strings.Lines(string(groups)) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) < 3 {
			continue
		}
		second := parts[0] == "0" && parts[1] == ""
		if !second && !slices.Contains(strings.Split(parts[1], ","), c.name) {
			continue
		}
		mount, root, mounted := c.findMount(mounts, second)
		if !mounted {
			continue
		}
		at := hierarchy{mount: mount, group: below(root, parts[2]), limit: c.v1}
		if second {
			at.limit = c.v2
		}
		found = append(found, at)
	}
	return found
}

// findMount returns the mount point of the cgroup v2 hierarchy if second is true, and otherwise of the controller's v1
// hierarchy. root is the group mounted there, which in a container is often the container's own group.
func (c controller) findMount(mounts []byte, second bool) (mount, root string, found bool) {
	lines := bufio.NewScanner(bytes.NewReader(mounts))
	for lines.Scan() {
		before, after, _ := strings.Cut(lines.Text(), " - ")
		place, kind := strings.Fields(before), strings.Fields(after)
		if len(place) < 5 || len(kind) < 3 {
			continue
		}
		if second && kind[0] == "cgroup2" ||
			!second && kind[0] == "cgroup" && slices.Contains(strings.Split(kind[2], ","), c.name) {
			return strings.TrimPrefix(unescape.Replace(place[4]), "/"), unescape.Replace(place[3]), true
		}
	}
	return "", "", false
}

// unescape decodes the octal escapes in mountinfo paths.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// below returns the path of group relative to root, the cgroup at the mount point. If group is outside root, as when a
// container sees a host path, it returns "" to select root itself.
func below(root, group string) string {
	rest, inside := strings.CutPrefix(group, strings.TrimSuffix(root, "/"))
	if !inside || rest != "" && rest[0] != '/' || slices.Contains(strings.Split(rest, "/"), "..") {
		return ""
	}
	return rest
}

func readLimit(files fs.FS, folder, name string) int64 {
	text, err := fs.ReadFile(files, path.Join(folder, name))
	if err != nil {
		return math.MaxInt64 // the root group has no limit files, and a group may have been removed
	}
	return parseLimit(string(text))
}

// parseLimit parses a number. Anything else, such as "max", means no limit.
func parseLimit(text string) int64 {
	limit, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil {
		return math.MaxInt64
	}
	return limit
}
