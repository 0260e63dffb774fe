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

// controller is what control groups bound, and how its limit is read from the folder of a group in each version.
type controller struct {
	name   string
	v1, v2 func(files fs.FS, folder string) int64
}

// least is the least of the limits that hold for this process.
func (c controller) least(files fs.FS) (limit int64, found bool) {
	least := int64(math.MaxInt64)
	for _, at := range c.hierarchies(files) {
		// A group may use no more than those that it lies in. What lies above the mount cannot be seen from here.
		for folder := path.Join(at.mount, at.group); ; folder = path.Dir(folder) {
			least = min(least, at.limit(files, folder))
			if folder == at.mount || folder == "." {
				break
			}
		}
	}
	return least, least < unlimited
}

// unlimited is below what version 1 says when there is no limit: the largest number, rounded down to whole pages.
const unlimited = 1 << 60

// hierarchy is a tree of control groups that may have a limit, with this process's place in it. The machine has one of
// version 1 or of version 2, or one of each, of which one does.
type hierarchy struct {
	mount string // the folder in which it is seen, without the slash before it
	group string // from there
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

// findMount tells where a hierarchy is mounted, and which of its groups is seen there: a container often sees its own
// as the root.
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

// unescape undoes what the kernel does to names that would break its lines.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// below is a group as seen from root. One that lies elsewhere is named as it is outside the container, or from above
// it; what can be seen is the root.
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
		return math.MaxInt64 // the root group has no limits, and a group may have gone
	}
	return parseLimit(string(text))
}

// parseLimit reads a number; "max", which is none, is no limit.
func parseLimit(text string) int64 {
	limit, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil {
		return math.MaxInt64
	}
	return limit
}
