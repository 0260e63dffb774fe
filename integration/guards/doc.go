// Package guards tests that no request costs more than the node reserves for it. Each listener has a table with a row
// for each of its APIs or routes, and a test fails if one is missing. The node runs in the test's process, so that its
// allocations can be measured. No test here is parallel. The tests need the build tag integration.
package guards
