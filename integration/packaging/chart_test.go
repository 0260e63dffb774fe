//go:build integration && long

package packaging

import (
	"context"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.yaml.in/yaml/v3"

	"github.com/firnlog/firn/integration/process"
)

// TestLongThePodsOfTheChartFormACluster starts the three pods of the chart, each in a zone of its own, and has them do
// the job. A fourth pod joins without a vote, and one of the first is replaced on its volume.
func TestLongThePodsOfTheChartFormACluster(t *testing.T) {
	store := process.ServeS3(t, "history")
	k := newKubernetes(t, append(store.Environment(), "FIRN_OBJECT_STORE="+store.URL("history", "firn")))
	endpoint := strings.TrimPrefix(store.Endpoint, "http://")
	k.network.Lead(endpoint, endpoint)
	var kafka, web, zones []string
	for i := range 4 {
		for _, port := range k.set.Spec.Template.Spec.Containers[0].Ports {
			k.network.Join(k.host(i), port.Number)
		}
		kafka, web = append(kafka, k.network.At(k.host(i)+":9092")), append(web, k.network.At(k.host(i)+":9644"))
		zones = append(zones, fmt.Sprint("zone-of-machine-", i))
	}
	first := k.start(0)
	process.Eventually(t, "a pod that waits for the others is alive, and not ready", func(context.Context) bool {
		alive, _ := Get(t, web[0], "/healthz")
		ready, _ := Get(t, web[0], "/readyz")
		return alive == http.StatusOK && ready == http.StatusServiceUnavailable
	})
	k.start(1)
	k.start(2)
	AwaitReady(t, web[:3]...)
	AwaitBrokers(t, kafka[:3], zones)
	job := Job{Firn: []string{process.Firn(t)}, Kafka: kafka[0], HTTP: web[:3], Replicas: 3}
	job.Write(t)
	AwaitBackup(t, kadm.NewClient(process.Other(t, kafka[0]).Client()))

	k.start(3)
	AwaitReady(t, web[3])
	first.Interrupt()
	job.Kafka = kafka[3]
	job.Read(t)
	k.start(0)
	AwaitReady(t, web[0])
	AwaitBrokers(t, kafka, zones)
	if got := voters(t, kafka[3]); !slices.Equal(got, []int32{0, 1, 2}) {
		t.Errorf("the voters are %v", got)
	}
}

func voters(t *testing.T, broker string) (ids []int32) {
	t.Helper()
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
	}
	answer, err := request.RequestWith(t.Context(), process.Other(t, broker).Client())
	if err != nil || len(answer.Topics) != 1 {
		t.Fatal(answer, err)
	}
	for _, voter := range answer.Topics[0].Partitions[0].CurrentVoters {
		ids = append(ids, voter.ReplicaID)
	}
	slices.Sort(ids)
	return ids
}

// statefulSet is what it takes to start a pod. integration/tools/helm holds all of it against Kubernetes' own types.
type statefulSet struct {
	Kind     string
	Metadata struct{ Name, Namespace string }
	Spec     struct {
		Service  string `yaml:"serviceName"`
		Template struct{ Spec podSpec }
	}
}

type podSpec struct {
	Init       []container `yaml:"initContainers"`
	Containers []container
}

type container struct {
	Args    []string
	EnvFrom []struct {
		Secret struct{ Name string } `yaml:"secretRef"`
	} `yaml:"envFrom"`
	Env []struct {
		Name, Value string
		From        struct {
			Field struct {
				Path string `yaml:"fieldPath"`
			} `yaml:"fieldRef"`
			Secret struct{ Name, Key string } `yaml:"secretKeyRef"`
		} `yaml:"valueFrom"`
	}
	Ports []struct {
		Number string `yaml:"containerPort"`
	}
	Mounts []struct {
		Name string
		Path string `yaml:"mountPath"`
	} `yaml:"volumeMounts"`
}

// kubernetes does for the chart's StatefulSet what Kubernetes does: fields, secrets, volumes, and answers about nodes.
type kubernetes struct {
	t       *testing.T
	set     statefulSet
	secret  []string // KEY=VALUE
	network *Network
	volumes string // a folder with one for each pod
	api     *httptest.Server
}

const secretName, token = "bucket", "of-the-pod"

func newKubernetes(t *testing.T, secret []string, flags ...string) *kubernetes {
	t.Helper()
	k := &kubernetes{t: t, secret: secret, network: NewNetwork(t), volumes: t.TempDir()}
	k.set = render(t, "StatefulSet", flags...)
	k.api = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer "+token {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		fmt.Fprintf(w, `{"metadata":{"labels":{"topology.kubernetes.io/zone":"zone-of-%s"}}}`, path.Base(r.URL.Path))
	}))
	t.Cleanup(k.api.Close)
	return k
}

// render returns the chart's object of a kind. A Job has a pod template in the same place as a StatefulSet.
func render(t *testing.T, kind string, flags ...string) (object statefulSet) {
	t.Helper()
	rendered := process.Command{Path: helm(t), Args: append([]string{
		"template", "firn", filepath.Join(repository, "packaging", "chart", "firn"), "--namespace=default",
		"--kube-version=1.28.0", "--set=image.repository=example.com/firn,objectStore.secret=" + secretName,
	}, flags...)}.Output(t)
	for documents := yaml.NewDecoder(strings.NewReader(rendered)); object.Kind != kind; {
		object = statefulSet{}
		if err := documents.Decode(&object); err != nil {
			t.Fatalf("no %s: %v", kind, err)
		}
	}
	return object
}

func (k *kubernetes) pod(i int) string { return fmt.Sprint(k.set.Metadata.Name, "-", i) }

func (k *kubernetes) host(i int) string {
	return fmt.Sprintf("%s.%s.%s.svc.cluster.local", k.pod(i), k.set.Spec.Service, k.set.Metadata.Namespace)
}

// start runs the init containers of a pod, and starts its node.
func (k *kubernetes) start(i int) *process.Session {
	k.t.Helper()
	args, env := k.prepare(i, k.set.Spec.Template.Spec)
	return k.network.Serve(k.host(i), args, env)
}

// prepare runs init containers on the volumes of a pod, and resolves the main container.
func (k *kubernetes) prepare(i int, pod podSpec) (args, env []string) {
	k.t.Helper()
	account := filepath.Join(k.volumes, k.pod(i), "account")
	write(k.t, filepath.Join(account, "token"), token)
	write(k.t, filepath.Join(account, "ca.crt"),
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: k.api.Certificate().Raw})))
	for _, c := range pod.Init {
		args, env := k.resolve(i, c)
		k.network.Command(k.host(i), args, env).Output(k.t)
	}
	return k.resolve(i, pod.Containers[0])
}

// resolve finds the arguments and the environment of a container, with folders of the test for its volumes.
func (k *kubernetes) resolve(i int, c container) (args, env []string) {
	k.t.Helper()
	host, port, _ := net.SplitHostPort(k.api.Listener.Addr().String())
	env = []string{"KUBERNETES_SERVICE_HOST=" + host, "KUBERNETES_SERVICE_PORT=" + port}
	fields := []string{
		"metadata.name=" + k.pod(i), fmt.Sprint("spec.nodeName=machine-", i),
		fmt.Sprint("metadata.labels['apps.kubernetes.io/pod-index']=", i),
	}
	var mounts []string
	for _, mount := range c.Mounts {
		folder := filepath.Join(k.volumes, k.pod(i), mount.Name)
		if err := os.MkdirAll(folder, 0o755); err != nil {
			k.t.Fatal(err)
		}
		mounts = append(mounts, mount.Path, folder)
	}
	expand := func(text string) string {
		return regexp.MustCompile(`\$\(\w+\)`).ReplaceAllStringFunc(strings.NewReplacer(mounts...).Replace(text),
			func(reference string) string { return k.valueOf(strings.Trim(reference, "$()"), env) })
	}
	for _, source := range c.EnvFrom {
		if source.Secret.Name == secretName {
			env = append(env, k.secret...)
		}
	}
	for _, variable := range c.Env {
		value := expand(variable.Value)
		if variable.From.Field.Path != "" {
			value = k.valueOf(variable.From.Field.Path, fields)
		} else if variable.From.Secret.Name == secretName {
			value = k.valueOf(variable.From.Secret.Key, k.secret)
		}
		env = append(env, variable.Name+"="+value)
	}
	for _, arg := range c.Args {
		args = append(args, expand(arg))
	}
	return args, env
}

// valueOf looks a key up among KEY=VALUE.
func (k *kubernetes) valueOf(key string, pairs []string) string {
	k.t.Helper()
	at := slices.IndexFunc(pairs, func(pair string) bool { return strings.HasPrefix(pair, key+"=") })
	if at < 0 {
		k.t.Fatalf("%s is not among %q", key, pairs)
	}
	return pairs[at][len(key)+1:]
}
