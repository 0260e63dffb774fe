// Package buildinfo names the release and the build of this program, for `firn version`, health reports and messages.
// Compatibility never depends on it: feature levels and format versions decide that.
package buildinfo
