//go:build integration && long

package packaging

import (
	"context"
	"crypto/tls"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/process"
)

// fromInstallGuide returns the first group of each match of a pattern in the guide.
func fromInstallGuide(t *testing.T, pattern string) (found []string) {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(repository, "docs", "guides", "install.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(page), -1) {
		found = append(found, match[1])
	}
	if len(found) == 0 {
		t.Fatalf("the guide has nothing like %s", pattern)
	}
	return found
}

// securedPods are three pods with the Secret and the values of the guide's section on TLS and SASL.
type securedPods struct {
	*kubernetes
	values []string // flags of Helm
	keys   string   // the directory with the files of the Secret
}

func newSecuredPods(t *testing.T) *securedPods {
	t.Helper()
	keys, work := t.TempDir(), t.TempDir()
	kubectl := `kubectl() { files=${5#--from-file=}; cp ${files//,/ } "$KEYS"; }` + "\n"
	process.Command{
		Path: "bash", Args: []string{"-ec", kubectl + fromInstallGuide(t, "(?s)```sh\n(umask .*?)```")[0]},
		Dir: work, Env: []string{"KEYS=" + keys},
	}.Output(t)
	values := filepath.Join(work, "secure.yaml")
	write(t, values, fromInstallGuide(t, "(?s)```yaml\n(settings:.*?)```")[0]+"\n")
	p := &securedPods{keys: keys, values: []string{
		"--values=" + values, `--set=settings.log\.retention\.ms=-1,settings.firn\.backup\.interval\.ms=1000`,
	}}
	p.kubernetes = newKubernetes(t, []string{"FIRN_OBJECT_STORE=file://" + t.TempDir()}, p.values...)
	for i := range 3 {
		for _, port := range p.set.Spec.Template.Spec.Containers[0].Ports {
			p.network.Join(p.host(i), port.Number)
		}
	}
	admin, err := os.ReadFile(filepath.Join(keys, "admin.properties"))
	if err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(keys, "admin.properties"), strings.ReplaceAll(string(admin), "/etc/firn/keys", keys))
	p.newVolumes()
	return p
}

// newVolumes gives each pod an empty volume and the Secret.
func (p *securedPods) newVolumes() {
	p.volumes = p.t.TempDir()
	for i := range 3 {
		if err := os.CopyFS(filepath.Join(p.volumes, p.pod(i), "keys"), os.DirFS(p.keys)); err != nil {
			p.t.Fatal(err)
		}
	}
}

// admin is a command of the guide's first user.
func (p *securedPods) admin(args ...string) process.Command {
	return process.Command{Path: process.Firn(p.t), Args: append(args,
		"-b", p.network.At(p.host(0)+":9092"), "--command-config", filepath.Join(p.keys, "admin.properties"))}
}

// await runs a command of that user until it succeeds and prints what matches a pattern.
func (p *securedPods) await(pattern string, args ...string) {
	p.t.Helper()
	var last process.Result
	defer func() { p.t.Logf("%q: %+v", args, last) }()
	process.Eventually(p.t, "firn prints "+pattern, func(context.Context) bool {
		last = p.admin(args...).Run(p.t)
		return last.Status == 0 && regexp.MustCompile(pattern).MatchString(last.Stdout)
	})
}

// startAll starts the pods together, and waits until they are a healthy cluster of three voters.
func (p *securedPods) startAll() []*process.Session {
	p.t.Helper()
	pods := []*process.Session{p.start(0), p.start(1), p.start(2)}
	p.await(`(?m)(^\d +(voter|leader) .*\n){3}`, "cluster", "status")
	p.await(`healthy \(3 of 3 brokers`, "cluster", "health")
	return pods
}

// TestLongThePodsOfTheGuideAreSecuredAndRestored follows the guide: it installs with TLS and SASL, loses all volumes,
// and runs the Jobs of the restore.
func TestLongThePodsOfTheGuideAreSecuredAndRestored(t *testing.T) {
	p := newSecuredPods(t)
	certificate, err := tls.LoadX509KeyPair(filepath.Join(p.keys, "tls.crt"), filepath.Join(p.keys, "tls.key"))
	if err != nil {
		t.Fatal(err)
	}
	for _, host := range []string{p.host(0), "firn.default.svc", "firn.default.svc.cluster.local"} {
		if err := certificate.Leaf.VerifyHostname(host); err != nil { // the test's network has only loopback addresses
			t.Error(err)
		}
	}
	pods := p.startAll()
	stranger := p.admin("topic", "list")
	stranger.Env = []string{"FIRN_CLIENT_SASL_PASSWORD=wrong"}
	if result := stranger.Run(t); result.Status != 4 {
		t.Errorf("with a wrong password: %+v", result)
	}
	p.admin("topic", "create", jobTopic, "-p", "1", "-c", "remote.storage.enable=true").Output(t)
	produce := p.admin("produce", jobTopic)
	produce.Stdin = "one\ntwo\n"
	produce.Output(t)
	p.await("would lack no records", "cluster", "health")
	for _, pod := range pods {
		pod.Kill()
	}

	p.newVolumes()
	pods = []*process.Session{p.start(1), p.start(2)}
	args, env := p.prepare(0, p.set.Spec.Template.Spec)
	first := p.network.Command(p.host(0), args, env)
	first.Timeout = time.Minute
	if refused := first.Run(t); !strings.Contains(refused.Stderr, "firn restore") {
		t.Fatalf("on empty volumes: %+v", refused)
	}
	for _, pod := range pods {
		pod.Kill()
	}
	for _, flags := range fromInstallGuide(t, `'(restore.args=\{--rewind.*\})'`) {
		job := render(t, "Job", append(p.values, "--set=restore.enabled=true", "--set="+flags)...)
		args, env := p.prepare(0, job.Spec.Template.Spec)
		t.Log(p.network.Command(p.host(0), args, env).Output(t))
	}
	p.startAll()
	p.await("^one\ntwo\n$", "consume", jobTopic)
	// A restore without the pod's settings would keep the old retention as a dynamic default, which overrides the values.
	if settings := p.admin("broker", "config").Output(t); strings.Contains(settings, "log.retention.ms") {
		t.Errorf("the dynamic settings are:\n%s", settings)
	}
}
