package upsert

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/clinkctl/clinkctl/internal/spill"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
)

// deleteMissing deletes the table's keys that the export does not mention. It precedes the export's
// rows, which may need the unique values that it frees, and is repeated until one of them is applied.
// Keys that a remaining row refers to are left to deleteReferenced.
func (p *publisher) deleteMissing(ctx context.Context, handles []runstate.Handle) error {
	referencedKey, err := p.deleteUnreferenced(ctx, handles)
	p.Postponed = referencedKey != nil || err == errUnreadable
	if err == errUnreadable {
		return nil
	}
	return err
}

// deleteReferenced follows the export's rows, which should have removed the references.
func (p *publisher) deleteReferenced(ctx context.Context, handles []runstate.Handle) error {
	if err := p.flush(ctx); err != nil {
		return err
	}
	if err := p.wait(); err != nil {
		return err
	}
	for _, h := range handles[:len(handles)-1] {
		if err := p.sink.spool.Verify(ctx, h); errors.Is(err, spool.ErrLost) { // an applied file is not rebuilt
			return fmt.Errorf("%w: the missing keys cannot be deleted, because %v", stage.ErrRejected, err)
		}
	}
	referencedKey, err := p.deleteUnreferenced(ctx, handles)
	if err == errUnreadable {
		err = p.missingKeys(ctx, handles, func(key Tuple) error { return p.addMissing(ctx, key) })
	}
	if err == nil && referencedKey != nil {
		err = fmt.Errorf("%w: the key %s is not in the export, but an exported row refers to it; export that key too, or change the reference", stage.ErrRejected, referencedKey)
	}
	p.File, p.Row = len(p.files), 0
	return err
}

var errUnreadable = errors.New("the user cannot read a table through which rows refer to each other")

// deleteUnreferenced deletes the missing keys on which no other key depends, children first. It returns
// one of the others, if there are any.
func (p *publisher) deleteUnreferenced(ctx context.Context, handles []runstate.Handle) (referencedKey Tuple, err error) {
	remove := func(key Tuple) error { return p.addMissing(ctx, key) }
	table, isSQL := p.table.(SQLTable)
	inTableSet := p.until != allSteps || p.members != nil
	hasChains := isSQL && len(table.Traits().Chains) > 0
	hasReferrers := isSQL && inTableSet && len(table.Traits().Referrers) > 0
	if !hasChains && !hasReferrers {
		return nil, p.missingKeys(ctx, handles, remove)
	}
	g, err := newGraph(p.sink.cfg.Place.Spool)
	if err != nil {
		return nil, err
	}
	defer g.close()
	if err := p.missingKeys(ctx, handles, g.addNode); err != nil || g.size == 0 {
		return nil, err
	}
	for _, chain := range table.Traits().Chains {
		err := table.ScanReferences(ctx, chain, g.addEdge)
		if errors.Is(err, stage.ErrRefused) {
			return nil, errUnreadable
		}
		if err != nil {
			return nil, err
		}
	}
	if inTableSet {
		if err := p.keepReferenced(ctx, table, g); err != nil {
			return nil, err
		}
	}
	return g.peel(remove)
}

func (p *publisher) addMissing(ctx context.Context, key Tuple) error {
	if p.sink.full(p.batch) {
		if err := p.flush(ctx); err != nil {
			return err
		}
	}
	p.batch.add(Op{Delete: true, Key: key})
	return nil
}

// missingKeys visits the table's keys that the export does not mention.
func (p *publisher) missingKeys(ctx context.Context, handles []runstate.Handle, visit func(Tuple) error) error {
	keys := p.sink.newNetter()
	defer keys.close()
	if err := p.table.Scan(ctx, func(key Tuple) error { return keys.put(Op{Delete: true, Key: key}) }); err != nil {
		return err
	}
	err := p.sink.readBatches(ctx, handles, true, func(ops []Op) (err error) {
		for i, op := range ops {
			ops[i] = Op{Delete: true, Key: op.Key}
		}
		if !p.table.ExactKeys() {
			err = p.table.Lookup(ctx, slices.Clone(ops), func(i int, stored Tuple, _ bool) { ops[i].Key = slices.Clone(stored) })
		}
		for i := 0; err == nil && i < len(ops); i++ {
			err = keys.put(Op{Key: ops[i].Key})
		}
		return err
	})
	if err != nil {
		return err
	}
	return keys.drain(ctx, func(op Op) error {
		if op.Delete {
			return visit(op.Key)
		}
		return nil
	})
}

// graph holds the references to missing keys in bounded memory. A node is the offset of its key in a
// file, after the key's length.
type graph struct {
	keys  *os.File
	size  int64    // the length of keys in bytes
	edges int64    // the number of edges
	nodes *diskMap // the node of each key
	facts *diskMap // the properties of nodes and edges
	err   error
}

// The properties of nodes and edges.
const (
	childCount = iota
	firstEdge  // to a node's parents
	nextEdge
	edgeParent
	nodeState
)

// The states of a node.
const (
	referenced = iota + 1 // by a row that stays
	kept                  // it is referenced, or is the parent of a kept node
	peeled
)

const lengthBytes = 4

func newGraph(dir string) (*graph, error) {
	keys, err := temporaryFile(dir)
	return &graph{keys: keys, nodes: newDiskMap(dir), facts: newDiskMap(dir)}, err
}

func (g *graph) get(property byte, n int64) int64  { return g.facts.get(numberKey(property, n)) }
func (g *graph) set(property byte, n, value int64) { g.facts.set(numberKey(property, n), value) }
func (g *graph) failure() error                    { return cmp.Or(g.err, g.nodes.err, g.facts.err) }

func (g *graph) close() {
	g.nodes.close()
	g.facts.close()
	spill.Close(g.keys)
}

func (g *graph) addNode(key Tuple) error {
	g.nodes.set(key, g.store(key))
	return g.err
}

// store adds a node that cannot be found by its key.
func (g *graph) store(key Tuple) (node int64) {
	n, err := g.keys.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(key))), key...))
	node = g.size + lengthBytes
	g.size += int64(n)
	g.err = cmp.Or(g.err, err)
	return node
}

func (g *graph) key(node int64) Tuple {
	var length [lengthBytes]byte
	_, err := g.keys.ReadAt(length[:], node-lengthBytes)
	key := make(Tuple, binary.BigEndian.Uint32(length[:]))
	if g.err = cmp.Or(g.err, err); g.err == nil {
		_, g.err = g.keys.ReadAt(key, node)
	}
	return key
}

func (g *graph) addEdge(childKey, parentKey Tuple) error {
	parent := g.nodes.get(parentKey)
	if parent == 0 || bytes.Equal(childKey, parentKey) {
		return g.failure()
	}
	if child := g.nodes.get(childKey); child == 0 {
		g.set(nodeState, parent, referenced)
	} else {
		g.link(child, parent)
	}
	return g.failure()
}

func (g *graph) link(child, parent int64) {
	g.edges++
	g.set(childCount, parent, g.get(childCount, parent)+1)
	g.set(edgeParent, g.edges, parent)
	g.set(nextEdge, g.edges, g.get(firstEdge, child))
	g.set(firstEdge, child, g.edges)
}

// climb calls visit with every node, and with the parents of those for which it returns true.
func (g *graph) climb(visit func(node int64, fromChild bool) bool) {
	for node := int64(lengthBytes); node < g.size && g.failure() == nil; node += int64(len(g.key(node))) + lengthBytes {
		if !visit(node, false) {
			continue
		}
		for stack := []int64{node}; len(stack) > 0 && g.failure() == nil; {
			child := stack[len(stack)-1]
			stack = stack[:len(stack)-1]
			for edge := g.get(firstEdge, child); edge != 0; edge = g.get(nextEdge, edge) {
				if parent := g.get(edgeParent, edge); visit(parent, true) {
					stack = append(stack, parent)
				}
			}
		}
	}
}

// peel removes the nodes that are not kept, children first and cycles last, and returns a referenced one.
func (g *graph) peel(remove func(Tuple) error) (referencedKey Tuple, err error) {
	g.climb(func(node int64, fromChild bool) bool {
		state := g.get(nodeState, node)
		if state == referenced && referencedKey == nil {
			referencedKey = g.key(node)
		}
		isNewAncestor := fromChild && state == 0
		keep := state == referenced || isNewAncestor
		if keep {
			g.set(nodeState, node, kept)
		}
		return keep
	})
	for _, cycles := range []bool{false, true} {
		g.climb(func(node int64, fromChild bool) bool {
			children := g.get(childCount, node)
			if fromChild {
				children--
				g.set(childCount, node, children)
			}
			waitsForChildren := children > 0 && !cycles
			if waitsForChildren || g.get(nodeState, node) != 0 {
				return false
			}
			g.set(nodeState, node, peeled)
			key := g.key(node)
			if g.failure() == nil {
				g.err = remove(key)
			}
			return true
		})
	}
	return referencedKey, g.failure()
}
