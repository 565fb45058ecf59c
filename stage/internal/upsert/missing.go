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

// deleteMissing deletes the missing keys: those that the table has and the export does not mention.
// It precedes the export's rows, which may need the unique values that it frees, and a resumed run
// repeats it until a row has been applied.
//
// Keys that a remaining row refers to are postponed, and left to deleteReferenced. So are all keys
// if the references cannot be read.
func (p *publisher) deleteMissing(ctx context.Context, handles []runstate.Handle) error {
	referencedKey, err := p.deleteUnreferenced(ctx, handles)
	p.Postponed = referencedKey != nil || err == errUnreadable
	if err == errUnreadable {
		return nil
	}
	return err
}

// deleteReferenced deletes the postponed missing keys, and moves the receipt to the end of the run.
// It follows the export's rows, which should have removed the references. If one remains, the run is
// rejected.
func (p *publisher) deleteReferenced(ctx context.Context, handles []runstate.Handle) error {
	if err := p.flush(ctx); err != nil {
		return err
	}
	if err := p.wait(); err != nil {
		return err
	}

	// Finding the missing keys takes every spool file, and an applied file that is lost is not
	// rebuilt. The last file does not count as applied yet.
	for _, h := range handles[:len(handles)-1] {
		if err := p.sink.spool.Verify(ctx, h); errors.Is(err, spool.ErrLost) {
			return fmt.Errorf("%w: the missing keys cannot be deleted, because %v", stage.ErrRejected, err)
		}
	}

	referencedKey, err := p.deleteUnreferenced(ctx, handles)
	if err == errUnreadable {
		// The references cannot be checked, so delete all missing keys and let the server decide.
		err = p.missingKeys(ctx, handles, func(key Tuple) error { return p.addMissing(ctx, key) })
	}
	if err == nil && referencedKey != nil {
		err = fmt.Errorf("%w: the key %s is not in the export, but an exported row refers to it; export that key too, or change the reference", stage.ErrRejected, referencedKey)
	}

	p.File, p.Row = len(p.files), 0
	return err
}

var errUnreadable = errors.New("the user cannot read a table through which rows refer to each other")

// deleteUnreferenced adds deletes to the batches for the missing keys on which no remaining row
// depends, children first. If any missing keys have to stay, it returns one that is referred to.
func (p *publisher) deleteUnreferenced(ctx context.Context, handles []runstate.Handle) (referencedKey Tuple, err error) {
	remove := func(key Tuple) error { return p.addMissing(ctx, key) }

	// References within the table always matter, and those from other tables in a run with many
	// tables.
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

// addMissing adds the delete of a missing key to the batch, after flushing the batch if it is full.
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
	// Put a delete for every stored key, and then an upsert for every exported key. The netter keeps
	// the last operation of each key, so the deletes that remain are the missing keys.
	keys := p.sink.newNetter()
	defer keys.close()
	if err := p.table.Scan(ctx, func(key Tuple) error { return keys.put(Op{Delete: true, Key: key}) }); err != nil {
		return err
	}

	err := p.sink.readBatches(ctx, handles, true, func(ops []Op) (err error) {
		// The table may spell a key differently, as in another case, so use the stored spelling.
		// Looking up deletes compares no values.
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

// graph holds missing keys and the references between them in bounded memory. An edge leads from a
// child to the parent that it refers to. A node is the offset of its key in a file, after the key's
// length, and edges are numbered from 1, so 0 means none. Most methods leave their errors to
// failure.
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
	childCount = iota // of a node: how many of its children have not been removed
	firstEdge         // of a node: the start of the linked list of edges to its parents
	nextEdge          // of an edge: the next edge of the same child
	edgeParent        // of an edge: the node that it leads to
	nodeState         // of a node: one of the states below, or 0
)

// The states of a node.
const (
	referenced = iota + 1 // a row that stays refers to it
	kept                  // it is referenced, or is the parent of a kept node
	peeled                // peel has removed it
)

// lengthBytes is the size of the length before each key in the file.
const lengthBytes = 4

// newGraph returns an empty graph with temporary files in dir.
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

// addNode adds a node that can be found by its key.
func (g *graph) addNode(key Tuple) error {
	g.nodes.set(key, g.store(key))
	return g.err
}

// store appends a key to the file, and returns its node. It does not enter the node in g.nodes, so
// the node cannot be found by its key.
func (g *graph) store(key Tuple) (node int64) {
	n, err := g.keys.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(key))), key...))
	node = g.size + lengthBytes
	g.size += int64(n)
	g.err = cmp.Or(g.err, err)
	return node
}

// key reads a node's key from the file.
func (g *graph) key(node int64) Tuple {
	var length [lengthBytes]byte
	_, err := g.keys.ReadAt(length[:], node-lengthBytes)
	key := make(Tuple, binary.BigEndian.Uint32(length[:]))
	if g.err = cmp.Or(g.err, err); g.err == nil {
		_, g.err = g.keys.ReadAt(key, node)
	}
	return key
}

// addEdge records that one row refers to another. The reference matters only if the parent is a
// missing key and not the child itself. A child that is not missing stays, and so must its parent.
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

// link adds an edge at the start of the child's list.
func (g *graph) link(child, parent int64) {
	g.edges++
	g.set(childCount, parent, g.get(childCount, parent)+1)
	g.set(edgeParent, g.edges, parent)
	g.set(nextEdge, g.edges, g.get(firstEdge, child))
	g.set(firstEdge, child, g.edges)
}

// climb calls visit for every node, in the order in which they were added. Whenever visit returns
// true, climb also visits that node's parents, with fromChild set, and so on upwards. A node can
// therefore be visited several times.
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

// peel calls remove with the key of every node that need not stay, children before their parents and
// cycles last. It returns the key of one referenced node, or nil if there is none.
func (g *graph) peel(remove func(Tuple) error) (referencedKey Tuple, err error) {
	// Keep the referenced nodes and all their ancestors.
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

	// The first pass removes a node once its last child is gone. That never happens on a cycle, so
	// the second pass removes the rest regardless of children.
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
