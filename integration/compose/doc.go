// Package compose tests docker-compose.yml and the services that packaging/compose configures: Prometheus with its
// alerts, and Grafana with its dashboard. The tests need no container engine. They parse the files as strictly as an
// engine would, and compare them with firn's settings and metrics. They also run the same configuration as processes
// and use it through both listeners. They need the build tag integration. No package imports it.
package compose
