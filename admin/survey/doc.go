// Package survey gathers what only single brokers know, for answers about the whole cluster: the logs that they lead,
// the groups that they coordinate, their traffic, the use of quotas and their refusals. A Broker answers for one node;
// a Look asks all, each once, however many topics there are. The packages of the JSON API use it. It checks no rights.
package survey
