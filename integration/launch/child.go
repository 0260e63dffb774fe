package launch

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Child returns the id of a child process of the broker, or 0. It works only on Linux.
func (b *Broker) Child() int {
	files, _ := filepath.Glob("/proc/[0-9]*/status")
	for _, file := range files {
		if text, _ := os.ReadFile(file); strings.Contains(string(text), fmt.Sprintf("\nPPid:\t%d\n", b.PID)) {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			return pid
		}
	}
	return 0
}
