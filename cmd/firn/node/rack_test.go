package node

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

// serveKubernetes is the API server of this process until the test ends. It lets the token "good" get some nodes.
func serveKubernetes(t *testing.T, ca *certtest.CA) {
	t.Helper()
	nodes := map[string]string{
		"zoned": `{"metadata":{"labels":{"topology.kubernetes.io/zone":"eu-west-1a","example.com/row":"7"}}}`,
		"plain": `{"metadata":{"name":"plain"}}`,
		"odd":   `{"metadata":{"labels":{"topology.kubernetes.io/zone":"a\nnode.id=9"}}}`,
		"cut":   `{"metadata":{"labels":{`,
	}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		node, known := nodes[strings.TrimPrefix(r.URL.Path, "/api/v1/nodes/")]
		switch {
		case r.Header.Get("Authorization") != "Bearer good":
			w.WriteHeader(http.StatusForbidden)
		case !known:
			w.WriteHeader(http.StatusNotFound)
		default:
			fmt.Fprint(w, node)
		}
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Issue("kubernetes", "127.0.0.1").TLS()}}
	server.StartTLS()
	t.Cleanup(server.Close)
	host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	t.Setenv("KUBERNETES_SERVICE_HOST", host)
	t.Setenv("KUBERNETES_SERVICE_PORT", port)
}

// findRack runs the command with a service account, and returns what it prints and what it writes.
func findRack(t *testing.T, token string, trusted []byte, args ...string) (printed, written string, err error) {
	t.Helper()
	dir := t.TempDir()
	certtest.Write(dir, "token", []byte(token+"\n"))
	certtest.Write(dir, "ca.crt", trusted)
	file := filepath.Join(dir, "rack.properties")
	root := cli.CommandGroup(&cobra.Command{Use: "firn", SilenceErrors: true, SilenceUsage: true}, KubernetesRackCommand())
	var out bytes.Buffer
	root.SetOut(&out)
	root.SetArgs(append([]string{"kubernetes-rack", "--service-account", dir, "--output", file}, args...))
	err = root.Execute()
	text, _ := os.ReadFile(file)
	return out.String(), string(text), err
}

func TestTheRackIsALabelOfTheNodeOrNone(t *testing.T) {
	ca := certtest.NewCA("cluster")
	serveKubernetes(t, ca)
	for line, want := range map[string]string{
		"zoned": "broker.rack=eu-west-1a\n", "zoned --label example.com/row": "broker.rack=7\n",
		"plain": "# the node has no label \"topology.kubernetes.io/zone\", so there is no rack\n",
	} {
		printed, written, err := findRack(t, "good", ca.PEM(), strings.Fields(line)...)
		if err != nil || written != want || printed != want {
			t.Errorf("%s prints %q and writes %q: %v", line, printed, written, err)
		}
	}
}

func TestNoRackIsWrittenThatKubernetesHasNotTold(t *testing.T) {
	ca := certtest.NewCA("cluster")
	serveKubernetes(t, ca)
	for _, test := range []struct {
		node, token string
		trusted     []byte
		want        string
	}{
		{"zoned", "other", ca.PEM(), "a ClusterRole that may get nodes"},
		{"zoned", "good", certtest.NewCA("other").PEM(), "unknown authority"},
		{"zoned", "good", []byte("nothing"), "ca.crt has no certificate"},
		{"gone", "good", ca.PEM(), "404 Not Found"},
		{"cut", "good", ca.PEM(), "unexpected EOF"},
		{"odd", "good", ca.PEM(), "which is not a valid label value"},
		{"$(NODE_NAME)", "good", ca.PEM(), "spec.nodeName"},
	} {
		if _, written, err := findRack(t, test.token, test.trusted, test.node); written != "" || err == nil ||
			!strings.Contains(err.Error(), test.want) {
			t.Errorf("%s writes %q: %v, want %q", test.node, written, err, test.want)
		}
	}
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	if _, _, err := findRack(t, "good", ca.PEM(), "zoned"); err == nil || !strings.Contains(err.Error(), "in a pod") {
		t.Errorf("outside of a pod: %v", err)
	}
}
