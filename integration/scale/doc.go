// Package scale runs whole nodes in fake time, with default timers, on a model of Amazon S3 that counts requests. Its
// histories and objects are made up, so years of segments of 1 GiB need neither time nor memory. They enter the
// metadata as in a restore. Rates are in fake time, and leave out CPU time.
package scale
