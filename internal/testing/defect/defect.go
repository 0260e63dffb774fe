package defect

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"
)

// childVariable names the test that a child process runs for its parent.
const childVariable = "FIRN_EXPECTED_FAILURE"

// Expect runs the calling test or subtest again in a child process, and fails t unless it fails there with messages
// that all match the regular expression symptom. It returns false in the child, which must go on to run the test:
//
//	if defect.Expect(t, "a truncation keeps the saved high watermark", `the log ends at 4`) {
//		return
//	}
//
// Call it first, outside any synctest bubble. The lines of a message are joined by spaces. The output does not tell
// t.Log from t.Error, so a test that has more to say writes it to t.Output.
func Expect(t *testing.T, reason, symptom string) bool {
	t.Helper()
	if inChild(t) {
		return false
	}
	if output, err := reproduce(t, regexp.MustCompile(symptom)); err != nil {
		t.Errorf("%s\nopen defect: %s\n%v", output, reason, err)
	} else {
		t.Logf("expected failure: %s", reason)
	}
	return true
}

func inChild(t *testing.T) bool { return os.Getenv(childVariable) == t.Name() }

// firstLine matches the start of what t.Error, t.Fatal and t.Log print. Further lines are indented more.
var firstLine = regexp.MustCompile(`^( +)\S+\.go:\d+: (.*)`)

// messagesIn returns the messages in a test's output, each with its lines joined by spaces.
func messagesIn(output string) (messages []string) {
	indent := "" // of the current message, if any
	for line := range strings.Lines(output) {
		if indent != "" && strings.HasPrefix(line, indent+"    ") {
			messages[len(messages)-1] += " " + strings.TrimSpace(line)
		} else if m := firstLine.FindStringSubmatch(line); m != nil {
			indent, messages = m[1], append(messages, strings.TrimSpace(m[2]))
		} else {
			indent = ""
		}
	}
	return messages
}

// reproduce runs the test in a child process. It returns an error unless the test fails with only that symptom.
func reproduce(t *testing.T, symptom *regexp.Regexp) (output string, err error) {
	program, err := os.Executable()
	if err != nil {
		return "", err
	}
	child := exec.CommandContext(t.Context(), program, arguments(t)...)
	child.Env = append(os.Environ(), childVariable+"="+t.Name())
	printed, err := child.CombinedOutput()
	output = string(printed)
	if err == nil {
		return output, errors.New("the test did not fail: if the defect is fixed, remove defect.Expect and its row " +
			"in docs/internals/rare-limits.md")
	}
	// A panic or a timeout exits with 2. A data race is reported as a message.
	messages := messagesIn(output)
	if child.ProcessState.ExitCode() != 1 || len(messages) == 0 {
		return output, fmt.Errorf("the test ended without the expected failure: %w", err)
	}
	for _, m := range messages {
		if !symptom.MatchString(m) {
			return output, fmt.Errorf("the test failed for another reason: %q does not match `%s`", m, symptom)
		}
	}
	return output, nil
}

// arguments selects one run of only this test, with the flags that its package defines.
func arguments(t *testing.T) []string {
	only := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	list := []string{"-test.run=" + only, fmt.Sprint("-test.cpu=", runtime.GOMAXPROCS(0))}
	if deadline, ok := t.Deadline(); ok { // a child that hangs prints its stacks before the parent's time is up
		list = append(list, fmt.Sprint("-test.timeout=", time.Until(deadline)*9/10))
	}
	flag.Visit(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") {
			list = append(list, fmt.Sprintf("-%s=%s", f.Name, f.Value))
		}
	})
	return list
}
