// Package registration keeps brokers known to their cluster: Member is the broker's side, which registers and reports,
// and Registrar the controller's, which admits brokers, fences those that fall silent and finds leaders for their
// partitions.
//
// Each node has both; the Registrar acts while the node leads the metadata quorum. What is decided comes from
// metastore/controller, and takes effect by commands. A node alone needs no reports: its broker ends with its
// controller.
package registration
