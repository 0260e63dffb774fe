package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
)

const (
	// kubernetesTimeout is the timeout for the request to the Kubernetes API server. The request is not retried, because
	// Kubernetes restarts a failed init container.
	kubernetesTimeout = 30 * time.Second
	// maxKubernetesResponse limits the bytes read from the API server's response. It exceeds the largest object that
	// Kubernetes stores.
	maxKubernetesResponse = 4 << 20
)

// isKubernetesName reports whether text has the form of a Kubernetes node name or label value. Such text needs no
// escaping in a URL or a properties file.
func isKubernetesName(text string) bool {
	return regexp.MustCompile(`^[A-Za-z0-9][\w.-]{0,252}$`).MatchString(text)
}

// foundRack is the result of `firn kubernetes-rack`.
type foundRack struct {
	Rack     string `json:"rack"`
	Label    string `json:"label"`
	HasLabel bool   `json:"has_label"`
}

// KubernetesRackCommand is `firn kubernetes-rack`.
func KubernetesRackCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "kubernetes-rack NODE",
		Short: "Derive broker.rack from a label of a Kubernetes node",
		Long: "Look up the zone of a Kubernetes node, from inside a pod whose service account may get nodes. If the\n" +
			"node lacks the label, there is no rack, because machines in one room can lose power together. The\n" +
			"Helm chart runs this in an init container.",
		Example: "  firn kubernetes-rack worker-1 --output rack.properties\n  firn serve --config rack.properties",
		Args:    cli.Takes(cobra.ExactArgs(1)),
	}
	label := cmd.Flags().String("label", "topology.kubernetes.io/zone", "the `LABEL` whose value is the rack")
	output := cmd.Flags().String("output", "", "write broker.rack=RACK to this `FILE`, replacing its content")
	account := cmd.Flags().String("service-account", "/var/run/secrets/kubernetes.io/serviceaccount",
		"the `DIR` with the files token and ca.crt")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*foundRack, error) {
		node := args[0]
		if !isKubernetesName(node) {
			return nil, cli.UsageError(cmd, fmt.Errorf("%q is not a valid node name: use the pod's spec.nodeName", node))
		}
		labels, err := labelsOfNode(cmd.Context(), *account, node)
		if err != nil {
			return nil, fmt.Errorf("get node %s from Kubernetes: %w", node, err)
		}
		found := &foundRack{Rack: labels[*label], Label: *label, HasLabel: labels[*label] != ""}
		if found.HasLabel && !isKubernetesName(found.Rack) {
			return nil, fmt.Errorf("%s of node %s is %q, which is not a valid label value", *label, node, found.Rack)
		}
		if *output != "" {
			if err := os.WriteFile(*output, []byte(found.properties()), 0o644); err != nil {
				return nil, fmt.Errorf("--output: %w", err)
			}
		}
		return found, nil
	})
}

func (r *foundRack) properties() string {
	if !r.HasLabel {
		return fmt.Sprintf("# the node has no label %q, so there is no rack\n", r.Label)
	}
	return "broker.rack=" + r.Rack + "\n"
}

func (r *foundRack) WriteText(w io.Writer) error {
	_, err := io.WriteString(w, r.properties())
	return err
}

// labelsOfNode fetches a node's labels from the Kubernetes API server. It works only inside a pod.
func labelsOfNode(ctx context.Context, account, node string) (map[string]string, error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return nil, errors.New("KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set: run this in a pod")
	}
	token, roots, err := readServiceAccount(account)
	if err != nil {
		return nil, fmt.Errorf("%w: mount the service account's token and ca.crt, or set --service-account", err)
	}
	ctx, cancel := context.WithTimeout(ctx, kubernetesTimeout)
	defer cancel()
	url := "https://" + net.JoinHostPort(host, port) + "/api/v1/nodes/" + node
	//nolint:gosec // Kubernetes names its own address in the pod's environment
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	request.Header.Set("Accept", "application/json")
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	answer, err := transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	switch answer.StatusCode {
	case http.StatusOK:
	case http.StatusForbidden:
		return nil, errors.New("forbidden: bind the pod's service account to a ClusterRole that may get nodes")
	default:
		return nil, fmt.Errorf("the API server returned %s", answer.Status)
	}
	var read struct {
		Metadata struct{ Labels map[string]string }
	}
	err = json.NewDecoder(io.LimitReader(answer.Body, maxKubernetesResponse)).Decode(&read)
	return read.Metadata.Labels, err
}

// readServiceAccount reads the pod's token and CA certificates.
func readServiceAccount(dir string) (token string, roots *x509.CertPool, err error) {
	text, err := os.ReadFile(filepath.Join(dir, "token"))
	if err != nil {
		return "", nil, err
	}
	file := filepath.Join(dir, "ca.crt")
	certificates, err := os.ReadFile(file)
	if err != nil {
		return "", nil, err
	}
	if roots = x509.NewCertPool(); !roots.AppendCertsFromPEM(certificates) {
		return "", nil, fmt.Errorf("%s has no certificate", file)
	}
	return strings.TrimSpace(string(text)), roots, nil
}
