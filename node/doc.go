// Package node assembles a broker: it creates each component, passes it its dependencies and runs them all. A
// component's own logic belongs in that component's package, never here. Programs use it through package firn.
package node
