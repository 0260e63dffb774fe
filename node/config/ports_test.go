package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestTheImageOpensItsPortsOnlyForANewNodeOnAPrivateNetwork(t *testing.T) {
	const open, closed = ":9092 127.0.0.1:9092 :9644 true :8081", "127.0.0.1:9092 <nil> 127.0.0.1:9644 false "
	const data, marker = imageDataDir + "/metadata/meta.properties ", imageDataDir + "/metadata/" + MarkerName
	for _, test := range []struct{ name, variable, files, want, notice string }{
		{"a new node", "", "", open, "FIRN_ADVERTISED_LISTENERS"},
		{"its restart", "", data + marker + "=mark", open, ""},
		{"the bonding module", "", "/sys/class/net/bonding_masters", open, ""},
		{"another port", "FIRN_ADVERTISED_LISTENERS=PLAINTEXT://h:1", "", ":9092 h:1 :9644 true :8081", ""},
		{"no registry", "FIRN_REGISTRY_LISTENER=", "", ":9092 127.0.0.1:9092 :9644 true ", ""},
		{"read-only HTTP", "FIRN_HTTP_WRITE=false", "", ":9092 127.0.0.1:9092 :9644 false :8081", ""},
		{"an HTTP listener", "FIRN_HTTP_LISTENER=:80", "", ":9092 127.0.0.1:9092 :80 false :8081", ""},
		{"listeners", "FIRN_LISTENERS=PLAINTEXT://:1", "", ":1 <nil> 127.0.0.1:9644 false ", ""},
		{"Kafka's variable", "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://h:1", "", "0.0.0.0:1 h:1 127.0.0.1:9644 false ", ""},
		{"an upgrade", "", data, closed, "FIRN_LISTENERS"},
		{"a lost file or variable", "", data + marker, closed, "FIRN_LISTENERS"},
		{"HTTP on the registry's port", "FIRN_HTTP_LISTENER=:8081", "", ":9092 127.0.0.1:9092 :8081 false ", ""},
		{"an upgrade with a mounted file", "", data + marker + " /mnt/shared/config/server.properties", closed, ""},
		{"the host's card", "", "/sys/class/net/eth0/device", closed, "FIRN_LISTENERS"},
		{"the host's bridge", "", "/sys/class/net/docker0/bridge", closed, "FIRN_LISTENERS"},
		{"a pod", "KUBERNETES_SERVICE_HOST=api", "", closed, "FIRN_LISTENERS"},
		{"outside the image", "FIRN_IN_IMAGE=", "", closed, ""},
	} {
		root := t.TempDir()
		for file := range strings.FieldsSeq("/sys/class/net/eth0/mtu /proc/self/mountinfo " + test.files) {
			file, content, _ := strings.Cut(file, "=")
			writeFile(t, root+file, strings.ReplaceAll(content, "mark", ImagePortsMark))
		}
		cfg := load(t, Sources{root: root, Environ: []string{"FIRN_IN_IMAGE=true", "FIRN_DATA_DIR=" + root + imageDataDir, test.variable}})
		kafka := cfg.Listeners[0]
		got := fmt.Sprintf("%s %v %s %t %s", kafka.Address, kafka.Advertised, cfg.HTTPListener, cfg.HTTPAccess.Write, cfg.RegistryListener)
		if got != test.want || !strings.Contains(noticesOf(cfg), test.notice) {
			t.Errorf("%s: got %q, want %q and a notice with %q:\n%s", test.name, got, test.want, test.notice, noticesOf(cfg))
		}
		if cfg.ImagePorts != (kafka.Address == ":9092") {
			t.Errorf("%s: ImagePorts is %t, so a restart would change the ports", test.name, cfg.ImagePorts)
		}
	}
}
