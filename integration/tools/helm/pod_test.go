package helm

import (
	"reflect"
	"slices"
	"testing"

	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
)

func TestThePodOfARestoreHasTheVolumeAndSettingsOfTheFirstPod(t *testing.T) {
	objects := render(t, "firn", everyValue, "--set=restore.enabled=true")
	set, job := statefulSet(t, objects), all[*batch.Job](t, objects, 1)[0].Spec.Template
	node, restore := set.Spec.Template.Spec.Containers[0], job.Spec.Containers[0]
	if *set.Spec.Replicas != 0 || job.Spec.Volumes[0].PersistentVolumeClaim.ClaimName != "data-firn-0" {
		t.Errorf("%d pods run beside a restore on %+v", *set.Spec.Replicas, job.Spec.Volumes[0])
	}
	if want := slices.Concat([]string{"restore"}, node.Args[2:], []string{"--dry-run"}); !slices.Equal(restore.Args, want) {
		t.Errorf("the arguments are %q, want %q", restore.Args, want)
	}
	first := []core.EnvVar{{Name: "POD_NAME", Value: "firn-0"}, {Name: "FIRN_NODE_ID", Value: "0"}}
	if !reflect.DeepEqual(restore.Env, append(first, node.Env[2:]...)) || !reflect.DeepEqual(restore.EnvFrom, node.EnvFrom) ||
		!reflect.DeepEqual(restore.VolumeMounts, node.VolumeMounts) ||
		!reflect.DeepEqual(job.Spec.Volumes[1:], set.Spec.Template.Spec.Volumes) {
		t.Errorf("the restore is %+v, and the node %+v", restore, node)
	}
	if labels.SelectorFromSet(set.Spec.Selector.MatchLabels).Matches(labels.Set(job.Labels)) || job.Labels["team"] != "data" {
		t.Errorf("the restore has the labels %v", job.Labels)
	}
	all[*batch.Job](t, render(t, "firn"), 0)
}

func TestThePodHasOneWritableTemporaryDirectory(t *testing.T) {
	own := `--set-json=extraVolumes=[{"name": "own", "emptyDir": {}}],extraVolumeMounts=[{"name": "own", "mountPath": "/tmp/"}]`
	for values, want := range map[string]core.VolumeMount{
		"--set=rack.from=none": {Name: "firn-tmp", MountPath: "/tmp"}, own: {Name: "own", MountPath: "/tmp/"},
	} {
		mounts := statefulSet(t, render(t, "firn", values)).Spec.Template.Spec.Containers[0].VolumeMounts
		mounts = slices.DeleteFunc(mounts, func(m core.VolumeMount) bool { return m.Name == "data" || m.Name == "rack" })
		if !reflect.DeepEqual(mounts, []core.VolumeMount{want}) {
			t.Errorf("%s: %+v", values, mounts)
		}
	}
}

func TestThePodWaitsBeforeItStopsWhereKubernetesDoesNotWait(t *testing.T) {
	for version, want := range map[string]int64{"1.29.0": 0, "1.30.0": 30, "1.33.4-eks-1": 30, "1.34.3-gke.1": 0} {
		set, pause := statefulSet(t, render(t, "firn", "--kube-version="+version)), int64(0)
		pod := set.Spec.Template.Spec
		if lifecycle := pod.Containers[0].Lifecycle; lifecycle != nil {
			pause = lifecycle.PreStop.Sleep.Seconds
		}
		if pause != want || int64(set.Spec.MinReadySeconds) != 30-want || *pod.TerminationGracePeriodSeconds != 75+want {
			t.Errorf("%s: a pause of %d s in %+v", version, pause, set.Spec)
		}
	}
}

func TestThePodGetsTheLargestLongAsItIsWritten(t *testing.T) {
	set := statefulSet(t, render(t, "firn", `--set-json=settings={"log.flush.interval.ms": 9223372036854775807}`))
	if args := set.Spec.Template.Spec.Containers[0].Args; !slices.Contains(args, "--set=log.flush.interval.ms=9223372036854775807") {
		t.Errorf("the arguments are %q", args)
	}
}
