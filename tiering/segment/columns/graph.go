package columns

import (
	"bytes"
)

// The classes of cells. Each place has a column for each.
const (
	classWhole  = iota // a text that is not split, or the rest of one
	classString        // a JSON string, without its quotes
	classBare          // a JSON number, true or false
	classes
)

const (
	// maxPlaces bounds the tree of field names. Further fields share the place of their object.
	maxPlaces = 2 * maxNodes
	// lastEdges is the number of edges that each node keeps free, so that a walk can always end: one for the rest of a
	// text, one for its end and one for null.
	lastEdges = 3
)

// graph splits texts into cells and the fixed text between them. Each column is a node, whose edges are the pieces of
// fixed text that have followed its cells. So regular JSON stores nothing but its cells, and an optional field or a
// list costs one choice at one node.
type graph struct {
	whole                bool
	nodes                []*column
	rest                 *column // takes what a limit keeps from being split
	edges, places, cells int
	fixed                int // bytes of text that edges stand for
}

// column is a node of the graph.
type column struct {
	number, class int
	place         *place
	cells         []span
	edges         []arc
	choices       []byte
	last          int // the edge that was chosen last
}

// arc is an edge of the graph. Without a column, it ends the text.
type arc struct {
	literal []byte
	to      *column
	null    bool
}

// place is a field in the tree of all JSON texts of a chunk. The items of a list have the place of the list.
type place struct {
	parent   *place
	children map[string]*place
	columns  [classes]*column
}

func (g *graph) reset(whole bool) {
	*g = graph{whole: whole}
	for range roots {
		g.nodes = append(g.nodes, &column{number: len(g.nodes), place: &place{}})
	}
	g.rest = g.column(&place{}, classWhole)
}

func (g *graph) child(parent *place, name []byte) *place {
	if child := parent.children[string(name)]; child != nil {
		return child
	}
	g.places++
	if g.places > maxPlaces {
		return parent
	}
	if parent.children == nil {
		parent.children = map[string]*place{}
	}
	child := &place{parent: parent}
	parent.children[string(name)] = child
	return child
}

// column returns nil if there are too many.
func (g *graph) column(at *place, class int) *column {
	if at.columns[class] == nil && len(g.nodes) < maxNodes {
		at.columns[class] = &column{number: len(g.nodes), class: class, place: at}
		g.nodes = append(g.nodes, at.columns[class])
	}
	return at.columns[class]
}

// take chooses an edge, and adds it if necessary. Only a last edge is added beyond the limits.
func (g *graph) take(n *column, wanted arc, last bool) bool {
	choice := 0
	for choice < len(n.edges) {
		if e := &n.edges[choice]; e.to == wanted.to && e.null == wanted.null && bytes.Equal(e.literal, wanted.literal) {
			break
		}
		choice++
	}
	if choice == len(n.edges) {
		if !last && (choice >= maxNodeEdges-lastEdges || g.edges >= maxEdges-lastEdges*maxNodes) {
			return false
		}
		n.edges, g.edges = append(n.edges, wanted), g.edges+1
	}
	n.choices, n.last = append(n.choices, byte(choice)), choice
	return true
}

func (g *graph) addNull(root int) { g.take(g.nodes[root], arc{null: true}, true) }

func (g *graph) addCell(n *column, start, end int) {
	n.cells = append(n.cells, span{uint32(start), uint32(end)})
	g.cells++
}

// add splits the text data[start:], which is at the given place.
func (g *graph) add(root int, at *place, data []byte, start int) {
	n := g.nodes[root]
	if g.whole || root >= rootHeaderName || !isJSON(data[start:]) {
		g.addWhole(n, g.column(at, classWhole), data, start)
		return
	}
	for g.cells < maxCells {
		e := n.predict(data[start:])
		if e == nil {
			size, to, found := g.lex(n, data[start:])
			if !found || !g.take(n, arc{literal: data[start : start+size], to: to}, false) {
				break
			}
			e = &n.edges[n.last]
		}
		g.fixed += len(e.literal)
		if n, start = e.to, start+len(e.literal); n == nil {
			return
		}
		end := start + cellSize(data[start:], n.class)
		g.addCell(n, start, end)
		start = end
	}
	g.addWhole(n, nil, data, start)
}

// addWhole ends a text with a single cell, in the column to if possible.
func (g *graph) addWhole(from, to *column, data []byte, start int) {
	if to == nil || !g.take(from, arc{to: to}, false) {
		to = g.rest
		g.take(from, arc{to: to}, true)
	}
	g.addCell(to, start, len(data))
	g.take(to, arc{}, true)
}

// predict chooses a known edge that the text starts with, which saves lexing the names of fields.
func (n *column) predict(text []byte) *arc {
	for i, choice := 0, n.last; i < len(n.edges); i, choice = i+1, choice+1 {
		if choice == len(n.edges) {
			choice = 0
		}
		e := &n.edges[choice]
		if !bytes.HasPrefix(text, e.literal) || e.null {
			continue
		}
		after := text[len(e.literal):]
		if e.to == nil && len(after) == 0 ||
			e.to != nil && (e.to.class == classString || e.to.class == classBare && len(after) > 0 && isBare(after[0])) {
			n.choices, n.last = append(n.choices, byte(choice)), choice
			return e
		}
	}
	return nil
}

// write adds the graph and the cells of its columns. worked is told of the progress.
func (g *graph) write(out *layout, records []byte, worked func(size int)) {
	out.number(len(g.nodes) - roots)
	for _, n := range g.nodes {
		out.number(len(n.edges))
		for _, e := range n.edges {
			out.directory = appendText(out.directory, e.literal)
			switch {
			case e.to != nil:
				out.number(e.to.number)
			case e.null:
				out.number(targetNull)
			default:
				out.number(targetEnd)
			}
		}
		if len(n.edges) == 1 {
			n.choices = nil
		}
		out.part(n.choices)
	}
	w := cellWriter{records: records, worked: worked}
	for _, n := range g.nodes[roots:] {
		w.write(out, n.cells)
	}
}
