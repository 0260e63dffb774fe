// Package containers tests the Dockerfile, the Compose file and the quickstart with a real Docker daemon: `make
// long-containers`. The daemon has its own socket and data, in namespaces without a route out. Images from registries
// are replaced by stand-ins made of this machine's programs. No package imports it.
package containers
