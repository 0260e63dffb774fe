// Package topic implements `firn topic`, which creates, lists, describes, alters, compacts and deletes topics.
package topic
