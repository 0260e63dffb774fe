// Package cluster implements `firn cluster`, which checks cluster health, and shows and changes the controller quorum.
package cluster
