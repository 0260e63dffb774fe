//go:build integration

package clients

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/process"
)

// TestTheApplicationsOfTheGuide runs each producer and consumer of docs/guides/applications.md, and then makes it fail.
func TestTheApplicationsOfTheGuide(t *testing.T) {
	t.Parallel()
	guide, err := os.ReadFile("../../docs/guides/applications.md")
	if err != nil {
		t.Fatal(err)
	}
	for language, build := range map[string]func(*testing.T, []string) (producer, consumer process.Command){
		"java": buildJavaExamples, "python": buildPythonExamples, "go": buildGoExamples,
	} {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			node := process.Serve(t, process.Options{Set: []string{
				"group.initial.rebalance.delay.ms=0", withAuthorizer, "allow.everyone.if.no.acl.found=true",
			}})
			page := strings.ReplaceAll(string(guide), "127.0.0.1:9092", node.Kafka)
			producer, consumer := build(t, twoBlocks(t, page, language))
			shown := twoBlocks(t, page, "text")
			node.CreateTopic("payments", 1)

			producer.Output(t)
			expectUntilStopped(t, consumer, shown[0])
			group := node.CLI("group", "describe", "billing")
			if got := group.Output(t); got != shown[1] {
				t.Errorf("the group is:\n%sbut the page shows:\n%s", got, shown[1])
			}

			invalid := node.CLI("produce", "payments", "-K", "=")
			invalid.Stdin = "carol=plenty\n"
			invalid.Output(t)
			if got := consumer.Run(t); got.Status == 0 || got.Stdout != "" || !strings.Contains(got.Stderr, "plenty") {
				t.Errorf("the consumer does not fail at an invalid amount: %+v", got)
			}
			if got := group.Output(t); !regexp.MustCompile(`payments +0 +3 +0 +4 +1 `).MatchString(got) {
				t.Errorf("the consumer has committed a record that it did not process:\n%s", got)
			}

			node.CLI("acl", "add", "ANONYMOUS", "--operation", "read", "--topic", "payments").Output(t)
			if got := producer.Run(t); got.Status == 0 || !strings.Contains(got.Stderr, "authoriz") {
				t.Errorf("the producer does not report rejected records: %+v", got)
			}
		})
	}
}

// twoBlocks returns the page's code blocks in a language.
func twoBlocks(t *testing.T, page, language string) []string {
	t.Helper()
	found := regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```").FindAllStringSubmatch(page, -1)
	if len(found) != 2 {
		t.Fatalf("the page has %d blocks of %s, want 2", len(found), language)
	}
	return []string{found[0][1], found[1][1]}
}

// expectUntilStopped terminates a consumer once it has printed as much as want, and compares all of its output.
func expectUntilStopped(t *testing.T, consumer process.Command, want string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, consumer.Path, consumer.Args...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	stdout := bufio.NewReader(pipe)
	_, _ = stdout.Peek(len(want)) // a consumer that ends early fails the comparison
	_ = cmd.Process.Signal(syscall.SIGTERM)
	got, _ := io.ReadAll(stdout)
	_ = cmd.Wait()
	const terminatedJVM = 128 + int(syscall.SIGTERM)
	if status := cmd.ProcessState.ExitCode(); string(got) != want || status != 0 && status != terminatedJVM {
		t.Fatalf("the consumer ended with status %d, and printed:\n%s%swant:\n%s", status, got, &stderr, want)
	}
}

func saveExample(t *testing.T, name, source string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func buildJavaExamples(t *testing.T, sources []string) (producer, consumer process.Command) {
	t.Helper()
	classes := t.TempDir()
	onClasspath := func(class string, args ...string) process.Command {
		command := java(t, "256m", class, args...)
		command.Args[len(command.Args)-len(args)-2] += string(filepath.ListSeparator) + classes
		return command
	}
	onClasspath("com.sun.tools.javac.Main", "-proc:none", "-d", classes,
		saveExample(t, "Produce.java", sources[0]), saveExample(t, "Consume.java", sources[1])).Output(t)
	return onClasspath("Produce"), onClasspath("Consume")
}

func buildPythonExamples(t *testing.T, sources []string) (producer, consumer process.Command) {
	t.Helper()
	python := process.Program(t, "FIRN_PYTHON", filepath.Join("..", "..", ".cache", "python", "bin", "python"))
	return process.Command{Path: python, Args: []string{"-c", sources[0]}},
		process.Command{Path: python, Args: []string{"-c", sources[1]}}
}

// buildGoExamples builds in this module, which pins franz-go.
func buildGoExamples(t *testing.T, sources []string) (producer, consumer process.Command) {
	t.Helper()
	build := func(source string) process.Command {
		file := saveExample(t, "main.go", source)
		binary := strings.TrimSuffix(file, ".go")
		process.Command{Path: "go", Args: []string{"build", "-o", binary, file}, Timeout: 5 * time.Minute}.Output(t)
		return process.Command{Path: binary}
	}
	return build(sources[0]), build(sources[1])
}
