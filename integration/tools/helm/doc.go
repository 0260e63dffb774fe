// Package helm pins Helm, and has it check and render the chart in packaging/chart. What comes out must be Kubernetes'
// own Go types, field by field. It is a module of its own, so that what Helm needs stays out of firn's.
package helm
