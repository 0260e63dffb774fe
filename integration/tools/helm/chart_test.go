package helm

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	rbac "k8s.io/api/rbac/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/yaml"
)

var chart = filepath.Join("..", "..", "..", "packaging", "chart", "firn")

// everyValue is a file that sets what values.yaml leaves empty.
var everyValue = "--values=" + filepath.Join("testdata", "every-value.yaml")

// helm runs a command that needs no Kubernetes.
func helm(t *testing.T, args ...string) (output []byte, err error) {
	t.Helper()
	if os.Getenv("FIRN_HELM") == "" {
		t.Fatal("FIRN_HELM does not name Helm: run `make test-chart`")
	}
	cmd := exec.CommandContext(t.Context(), os.Getenv("FIRN_HELM"), args...)
	var stderr bytes.Buffer
	cmd.Env, cmd.Stderr = []string{"HOME=" + t.TempDir()}, &stderr
	if output, err = cmd.Output(); err != nil {
		return nil, fmt.Errorf("helm %q: %w\n%s%s", args, err, output, &stderr)
	}
	return output, nil
}

func template(t *testing.T, release string, flags ...string) ([]byte, error) {
	t.Helper()
	always := []string{"template", release, chart, "--namespace=logs", "--kube-version=1.35.0", "--set=image.repository=example.com/firn"}
	return helm(t, append(always, flags...)...)
}

// render decodes what the chart makes. A field that Kubernetes does not have, or one that stands twice, is a failure.
func render(t *testing.T, release string, flags ...string) (objects []runtime.Object) {
	t.Helper()
	text, err := template(t, release, flags...)
	if err != nil {
		t.Fatal(err)
	}
	scheme := runtime.NewScheme()
	kinds := runtime.NewSchemeBuilder(
		apps.AddToScheme, batch.AddToScheme, core.AddToScheme, policy.AddToScheme, rbac.AddToScheme)
	if err := kinds.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	strict := serializer.NewCodecFactory(scheme, serializer.EnableStrict).UniversalDeserializer()
	for documents := yaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(text))); ; {
		document, err := documents.Read()
		if err == io.EOF {
			return objects
		} else if err != nil {
			t.Fatal(err)
		}
		object, _, err := strict.Decode(document, nil, nil)
		if err != nil {
			t.Fatalf("%v\n%s", err, document)
		}
		objects = append(objects, object)
	}
}

// all are the objects of a kind, of which there must be so many.
func all[T runtime.Object](t *testing.T, objects []runtime.Object, count int) (found []T) {
	t.Helper()
	for _, object := range objects {
		if typed, ok := object.(T); ok {
			found = append(found, typed)
		}
	}
	if len(found) != count {
		t.Fatalf("there are %d of %T, want %d", len(found), *new(T), count)
	}
	return found
}

func statefulSet(t *testing.T, objects []runtime.Object) *apps.StatefulSet {
	t.Helper()
	return all[*apps.StatefulSet](t, objects, 1)[0]
}

func TestHelmFindsNothingWrong(t *testing.T) {
	for _, values := range []string{"--set=image.repository=example.com/firn", everyValue} {
		if _, err := helm(t, "lint", "--strict", "--kube-version=1.35.0", chart, values); err != nil {
			t.Error(err)
		}
	}
}

func TestTheObjectsFitTogether(t *testing.T) {
	for release, flags := range map[string][]string{
		"firn": nil, "events": {everyValue}, "with.dot": {"--set=rack.from=none"}, strings.Repeat("x", 53): {"--kube-version=1.28.0"},
	} {
		t.Run(release, func(t *testing.T) {
			objects := render(t, release, flags...)
			set := statefulSet(t, objects)
			if set.Spec.PodManagementPolicy != apps.ParallelPodManagement {
				t.Error("the first pod would wait for voters that are not started")
			}
			for _, name := range []string{set.Name + "-0123456789", set.Spec.ServiceName} {
				if wrong := validation.IsDNS1035Label(name); len(wrong) > 0 {
					t.Errorf("%s: %v", name, wrong)
				}
			}
			budget := all[*policy.PodDisruptionBudget](t, objects, 1)[0]
			if budget.Spec.MaxUnavailable.IntValue() != 1 {
				t.Errorf("%v pods may be evicted at once", budget.Spec.MaxUnavailable)
			}
			selects(t, set, set.Spec.Selector, budget.Spec.Selector, set.Spec.Template.Spec.TopologySpreadConstraints[0].LabelSelector)
			checkServices(t, set, all[*core.Service](t, objects, 2))
			checkPod(t, set)
			if account := all[*core.ServiceAccount](t, objects, 1)[0]; account.Name != set.Spec.Template.Spec.ServiceAccountName {
				t.Errorf("the pods do not have the account %s", account.Name)
			}
		})
	}
}

// selects: each selector finds the pods, and not those of another release.
func selects(t *testing.T, set *apps.StatefulSet, selectors ...*meta.LabelSelector) {
	t.Helper()
	own := labels.Set(set.Spec.Template.Labels)
	other := labels.Merge(own, labels.Set{"app.kubernetes.io/instance": "other"})
	for _, written := range selectors {
		if selector, err := meta.LabelSelectorAsSelector(written); err != nil || !selector.Matches(own) || selector.Matches(other) {
			t.Errorf("%v is to select %v only: %v", written, own, err)
		}
	}
}

func hasPort(set *apps.StatefulSet, name string) bool {
	return slices.ContainsFunc(set.Spec.Template.Spec.Containers[0].Ports, func(p core.ContainerPort) bool { return p.Name == name })
}

func checkServices(t *testing.T, set *apps.StatefulSet, services []*core.Service) {
	t.Helper()
	for _, service := range services {
		selects(t, set, &meta.LabelSelector{MatchLabels: service.Spec.Selector})
		headless := service.Name == set.Spec.ServiceName
		if (service.Spec.ClusterIP == core.ClusterIPNone) != headless || service.Spec.PublishNotReadyAddresses != headless ||
			!headless && service.Name != set.Name {
			t.Errorf("service %s is %+v", service.Name, service.Spec)
		}
		for _, port := range service.Spec.Ports {
			if !hasPort(set, port.TargetPort.String()) {
				t.Errorf("service %s leads to the port %s, which no pod has", service.Name, port.TargetPort.String())
			}
		}
	}
}

func checkPod(t *testing.T, set *apps.StatefulSet) {
	t.Helper()
	pod := set.Spec.Template.Spec
	if *pod.TerminationGracePeriodSeconds <= 60 || *pod.EnableServiceLinks || *pod.AutomountServiceAccountToken ||
		!*pod.SecurityContext.RunAsNonRoot || *pod.SecurityContext.FSGroup != *pod.SecurityContext.RunAsGroup {
		t.Errorf("the pod is %+v", pod)
	}
	volumes := []string{set.Spec.VolumeClaimTemplates[0].Name}
	for _, volume := range pod.Volumes {
		volumes = append(volumes, volume.Name)
	}
	for _, container := range slices.Concat(pod.InitContainers, pod.Containers) {
		rights := container.SecurityContext
		if *rights.AllowPrivilegeEscalation || !*rights.ReadOnlyRootFilesystem || !slices.Contains(rights.Capabilities.Drop, "ALL") {
			t.Errorf("%s has the rights %+v", container.Name, rights)
		}
		for _, mount := range container.VolumeMounts {
			if !slices.Contains(volumes, mount.Name) || mount.Name == "account" && container.Name == "firn" {
				t.Errorf("%s mounts %s, of %v", container.Name, mount.Name, volumes)
			}
		}
	}
	node := pod.Containers[0]
	for probe, path := range map[*core.Probe]string{
		node.StartupProbe: "/readyz", node.LivenessProbe: "/healthz", node.ReadinessProbe: "/readyz?replicas=in-sync",
	} {
		if probe.HTTPGet.Path != path || probe.SuccessThreshold > 1 || !hasPort(set, probe.HTTPGet.Port.String()) {
			t.Errorf("a probe asks %+v, want %s", probe.HTTPGet, path)
		}
	}
}

func TestOnlyAPodThatAsksForItsNodeMayGetNodes(t *testing.T) {
	objects := render(t, "firn")
	role, binding := all[*rbac.ClusterRole](t, objects, 1)[0], all[*rbac.ClusterRoleBinding](t, objects, 1)[0]
	rules := []rbac.PolicyRule{{APIGroups: []string{""}, Resources: []string{"nodes"}, Verbs: []string{"get"}}}
	subjects := []rbac.Subject{{Kind: "ServiceAccount", Name: "firn", Namespace: "logs"}}
	if !reflect.DeepEqual(role.Rules, rules) || binding.RoleRef.Name != role.Name || !slices.Equal(binding.Subjects, subjects) {
		t.Errorf("%+v\n%+v", role, binding)
	}
	for from, want := range map[string]string{"pod": "metadata.labels['topology.kubernetes.io/zone']", "none": ""} {
		objects := render(t, "firn", "--set=rack.from="+from)
		all[*rbac.ClusterRole](t, objects, 0)
		pod, field := statefulSet(t, objects).Spec.Template.Spec, ""
		for _, variable := range pod.Containers[0].Env {
			if variable.Name == "FIRN_BROKER_RACK" {
				field = variable.ValueFrom.FieldRef.FieldPath
			}
		}
		if field != want || len(pod.InitContainers) > 0 || strings.Contains(strings.Join(pod.Containers[0].Args, " "), "--config") {
			t.Errorf("rack.from=%s: the rack is %q in %+v", from, field, pod)
		}
	}
}

func TestValuesArriveAsTheyAreWritten(t *testing.T) {
	set := statefulSet(t, render(t, "firn", everyValue))
	pod := set.Spec.Template.Spec
	want := []string{
		"serve", "--format=json", "--set=auto.create.topics.enable=false", "--set=default.replication.factor=3",
		"--set=log.retention.bytes=1099511627776", "--set=log.retention.ms=-1", `--set=super.users=User:CN="a: b" & #c;User:d`,
	}
	if got := pod.Containers[0].Args; !slices.Equal(got, want) {
		t.Errorf("the arguments are %q, want %q", got, want)
	}
	selects(t, set, pod.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution[0].LabelSelector)
	if pod.Affinity.NodeAffinity == nil || pod.PriorityClassName != "high" || pod.NodeSelector["disk"] != "ssd" ||
		len(pod.Tolerations) != 1 || pod.Containers[0].Image != "example.com/firn:1.2" || set.Spec.Template.Labels["team"] != "data" {
		t.Errorf("the pod is %+v", set.Spec.Template)
	}
	voters := slices.IndexFunc(pod.Containers[0].Env, func(v core.EnvVar) bool { return strings.HasSuffix(v.Name, "_BOOTSTRAP_SERVERS") })
	if servers := pod.Containers[0].Env[voters].Value; *set.Spec.Replicas != 7 || strings.Count(servers, ".svc.k8s.example:") != 5 {
		t.Errorf("%d pods have the voters %s", *set.Spec.Replicas, servers)
	}
}

// TestMorePodsRestartNone: Kubernetes replaces all pods when their template changes.
func TestMorePodsRestartNone(t *testing.T) {
	few, many := statefulSet(t, render(t, "firn")), statefulSet(t, render(t, "firn", "--set=replicas=9"))
	if !reflect.DeepEqual(few.Spec.Template, many.Spec.Template) {
		t.Errorf("%+v\n%+v", few.Spec.Template, many.Spec.Template)
	}
}

func TestWrongValuesAreRefused(t *testing.T) {
	for flags, want := range map[string]string{
		"--set=image.repository=":                   "set image.repository",
		"--set=voters=4,replicas=4":                 "/voters",
		"--set=voters=5":                            "each voter needs a pod",
		"--set=replica=4":                           "'replica' not allowed",
		"--set=storage.size=large":                  "/storage/size",
		"--set=settings.num.partitions=4":           "/settings/num",
		`--set=settings.node\.id=4`:                 "remove node.id from settings",
		"--set=rack.from=pod --kube-version=1.34.2": "needs Kubernetes 1.35",
		"--set-json=settings.x=1e19":                "x in settings exceeds 9223372036854775807",
		"--set=rack.from=pod,rack.label=row":        "only zone and region",
		"--kube-version=1.27.0":                     "requires kubeVersion",
	} {
		if _, err := template(t, "firn", strings.Fields(flags)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", flags, err, want)
		}
	}
}
