// Package packaging tests the output of packaging/: the Debian and RPM packages with their systemd unit, the archives
// and the Helm chart. It needs no container engine, Kubernetes or running systemd: it runs their command lines as
// processes, with host names that resolve to loopback, and uses them as a user would. integration/compose uses the same
// helpers. The tests that build a release or need Helm have the build tag long.
package packaging
