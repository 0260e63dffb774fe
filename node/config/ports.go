package config

import (
	"os"
	"path/filepath"
	"slices"
)

// imageOrigin is reported as the source of the values that openImagePorts sets.
const imageOrigin = "firn's image"

// ImagePortsMark is the content of the MarkerName file that lets a node with data keep using the default listeners of
// firn's image (Config.ImagePorts). Starting with other listeners clears it, so that a node that later loses its
// settings opens no port to other machines.
const ImagePortsMark = "default ports\n"

// openImagePorts makes a single node in firn's image listen on all interfaces, because `docker run -p` cannot reach the
// container's loopback address. It does not do so if listeners or a cluster are configured, if a mounted
// server.properties was read, if the container's network is not known to be private, or if the node has data but no
// ImagePortsMark.
func (r *reader) openImagePorts(cfg *Config) {
	const listener, advertised = Plaintext + "://:9092", Plaintext + "://127.0.0.1:9092"
	configured := []string{listenersSetting, protocolsSetting, rolesSetting, votersSetting, serversSetting}
	if !r.container.inImage() || r.mountedFile || slices.ContainsFunc(configured, r.isSet) {
		return
	}
	const closed = "this node listens only on loopback because %s. To accept other clients, set FIRN_LISTENERS=" +
		listener + " and FIRN_ADVERTISED_LISTENERS=" + Plaintext + "://HOST:PORT"
	switch private, known := r.container.hasPrivateNetwork(); {
	case !known:
		return
	case !private:
		r.settings.note(closed, "its container is on the network of the host or of Kubernetes")
		return
	case hasData(cfg) && !hasImagePortsMark(cfg):
		r.settings.warn(closed, "it has data from an earlier release or configuration")
		return
	}
	cfg.ImagePorts = true
	choose := func(name, text string) bool {
		_, explicit := r.settings.Lookup(name)
		if !explicit {
			r.imply(name, text, imageOrigin)
		}
		return !explicit
	}
	choose(listenersSetting, listener)
	if choose("advertised.listeners", advertised) {
		r.settings.note("clients are told to connect to 127.0.0.1:9092. If they use another host or port, set "+
			"FIRN_ADVERTISED_LISTENERS=%s://HOST:PORT", Plaintext)
	}
	if portOf(cfg.HTTPListener) != "8081" && choose("firn.registry.listener", ":8081") {
		cfg.RegistryListener = r.text("firn.registry.listener")
	}
	if choose("firn.http.listener", ":9644") {
		cfg.HTTPListener = r.text("firn.http.listener")
		// Allow unauthenticated writes, as on loopback: the Kafka port has no authentication either.
		if choose("firn.http.write", "true") {
			cfg.HTTPAccess.Write = true
		}
	}
}

func hasImagePortsMark(cfg *Config) bool {
	content, err := os.ReadFile(filepath.Join(cfg.MetadataDir, MarkerName))
	return err == nil && string(content) == ImagePortsMark
}

// hasPrivateNetwork reports whether other machines can reach the container only through published ports. That is false
// in Kubernetes, and with `--network host`, which it detects by the presence of physical interfaces or bridges. known
// is false if the interfaces cannot be listed.
func (c container) hasPrivateNetwork() (private, known bool) {
	dir := c.root + "/sys/class/net"
	interfaces, err := os.ReadDir(dir)
	if err != nil {
		return false, false
	}
	ofHost := slices.ContainsFunc(interfaces, func(entry os.DirEntry) bool {
		return !entry.Type().IsRegular() && (exists(dir, entry.Name(), "device") || exists(dir, entry.Name(), "bridge"))
	})
	return !ofHost && c.variables["KUBERNETES_SERVICE_HOST"] == "", true
}
