// Package sticky assigns the tasks of a streams group to its members. It balances tasks over stream threads, and keeps
// them where their state is. broker/group/streams calls it. It is a pure function: equal input gives equal output.
package sticky
