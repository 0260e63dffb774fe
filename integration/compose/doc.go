// Package compose has the configuration around the nodes in docker-compose.yml: Prometheus with its alerts, and Grafana
// with the dashboard. The tests run without a container engine. So they read the files as strictly as an engine, and
// compare them with firn's settings and metrics. Under the build tag integration they also start the same configuration
// as processes and use it through both listeners. No package imports it.
package compose
