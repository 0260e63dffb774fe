//go:build integration && long && linux

package compose

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/integration/launch"
	"github.com/firnlog/firn/integration/process"
	"github.com/firnlog/firn/internal/properties"
)

// TestLongKafkaAdvertisesTheSameListeners holds Apache Kafka to what the deployments expect of firn. The start scripts
// of its images are not run: a deployment lists the settings that they derive.
func TestLongKafkaAdvertisesTheSameListeners(t *testing.T) {
	needEngine(t)
	stores := makeStores(t, hostNames)
	for _, d := range deployments(stores) {
		if d.onlyFirn != "" {
			t.Logf("%s is left out: %s", d.name, d.onlyFirn)
			continue
		}
		t.Run(d.name, func(t *testing.T) {
			e, img := newEngine(t, d.containers), kafkaImage(t, d.format)
			var runs []*run
			for _, c := range d.containers {
				runs = append(runs, e.start(img, forKafka(c, d.script)))
			}
			d.use(e, runs, stores)
		})
	}
}

// kafkaImage has the machine's Java and Kafka's jars.
func kafkaImage(t *testing.T, format string) image {
	t.Helper()
	lib := process.Program(t, "FIRN_KAFKA_LIB", filepath.Join(root, ".cache", "kafka"))
	if _, err := launch.KafkaVersion(lib); err != nil {
		process.Missing(t, "Apache Kafka", err)
	}
	java, err := exec.LookPath("java")
	if err == nil {
		java, err = filepath.EvalSymlinks(java)
	}
	if err != nil {
		t.Fatal(err)
	}
	binds := map[string]string{"/kafka": lib}
	settings, _ := filepath.Glob("/etc/java*")
	for _, dir := range append(settings, "/usr", "/bin", "/lib", "/lib64", "/dev") {
		if _, err := os.Stat(dir); err == nil {
			binds[dir] = dir
		}
	}
	java += " -Xmx384m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp /kafka/* $KAFKA_OPTS "
	return image{
		dirs: map[string]int{"/tmp": 0}, binds: binds, workDir: "/",
		entry: []string{"/bin/sh", "-efc", java + "kafka.tools.StorageTool format -t AAAAAAAAAAAAAAAAAAAAAQ -c /server.properties " +
			format + "; exec " + java + "kafka.Kafka /server.properties"},
	}
}

// forKafka writes the container's file and variables into one file, as the images do.
func forKafka(c container, script string) container {
	written := lines(script)
	for _, name := range slices.Sorted(maps.Keys(c.files)) {
		if strings.HasSuffix(name, ".properties") {
			written = append(written, c.files[name])
		}
	}
	for _, variable := range lines(c.env) {
		if rest, found := strings.CutPrefix(variable, "KAFKA_"); found {
			name, value, _ := strings.Cut(strings.TrimPrefix(rest, "CFG_"), "=")
			written = append(written, properties.NameOfVariable(name)+"="+value)
		}
	}
	files := map[string]string{"/server.properties": strings.Join(written, "\n")}
	maps.Copy(files, c.files)
	c.files, c.command = files, ""
	return c
}
