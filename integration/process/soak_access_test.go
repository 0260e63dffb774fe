//go:build integration && long

package process

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

const soakPassword = "test-password"

// securitySettings enforce ACLs on the users app and guest. The nodes are anonymous on their own listeners.
func securitySettings() []string {
	return []string{
		"sasl.enabled.mechanisms=PLAIN", "super.users=User:admin;User:ANONYMOUS",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		fmt.Sprintf("listener.name.plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule "+
			"required user_admin=%[1]q user_app=%[1]q user_guest=%[1]q;", soakPassword),
	}
}

func loginAs(user string) kgo.Opt {
	return kgo.SASL(plain.Auth{User: user, Pass: soakPassword}.AsMechanism())
}

// optionsOf are the options of a user's clients of the cluster.
func (s *soak) optionsOf(user string, more ...kgo.Opt) []kgo.Opt {
	return append(append(soakClientOptions(), kgo.SeedBrokers(s.brokers...), loginAs(user)), more...)
}

// firn runs a command as admin, with the HTTP listener of a node if the line has "--http". It decodes the output into
// result, unless that is nil.
func (s *soak) firn(ctx context.Context, node int, line, stdin string, result any) error {
	line = strings.Replace(line, "--http", "--http http://"+s.consoles[node%len(s.consoles)], 1)
	cmd := exec.CommandContext(ctx, Firn(s.t), append(strings.Fields(line), "-f", "json", "-b", strings.Join(s.brokers, ","))...)
	cmd.Env = append(os.Environ(), "FIRN_PROFILE=none",
		"FIRN_CLIENT_SECURITY_PROTOCOL=SASL_PLAINTEXT", "FIRN_CLIENT_SASL_MECHANISM=PLAIN",
		"FIRN_CLIENT_SASL_USERNAME=admin", "FIRN_CLIENT_SASL_PASSWORD="+soakPassword)
	var stderr bytes.Buffer
	cmd.Stdin, cmd.Stderr = strings.NewReader(stdin), &stderr
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("firn %s: %w: %s%s", line, err, out, &stderr)
	}
	if result == nil {
		return nil
	}
	return json.Unmarshal(out, result)
}

// run repeats a command until it succeeds.
func (s *soak) run(line string) {
	s.t.Helper()
	s.await("run a command", func(ctx context.Context) error { return s.firn(ctx, 0, line, "", nil) })
}

// requestAsAdmin sends a GET, or a POST if there is a body, and returns the body of a successful response.
func requestAsAdmin(ctx context.Context, address, path string, body []byte) ([]byte, error) {
	method := http.MethodGet
	if body != nil {
		method = http.MethodPost
	}
	request, err := http.NewRequestWithContext(ctx, method, "http://"+address+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	request.SetBasicAuth("admin", soakPassword)
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: %s: %s", method, path, response.Status, data)
	}
	return data, err
}

// requestJSON is requestAsAdmin with a response in JSON.
func requestJSON(ctx context.Context, address, path string, body []byte, result any) error {
	data, err := requestAsAdmin(ctx, address, path, body)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, result)
}
