// Package packaging tests what packaging/ makes: the Debian and RPM packages with their unit, the archives and the Helm
// chart. It needs no container engine, Kubernetes or running systemd: it starts their command lines as processes, with
// their names leading to loopback, and has these do firn's main job. integration/compose uses the same means. The tests
// that build a release or need Helm have the tag long.
package packaging
