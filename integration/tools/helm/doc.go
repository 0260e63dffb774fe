// Package helm pins Helm, and uses it to lint and render the chart in packaging/chart. The output must match
// Kubernetes' own Go types, field by field. It is a separate module, to keep Helm's dependencies out of firn's.
package helm
