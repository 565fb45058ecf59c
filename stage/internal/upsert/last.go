package upsert

import "context"

// LastOfEachKey calls ops, which passes any number of operations to put, and then visits the last
// operation of each key, in any order. It uses bounded memory. Only Delete, Key and Values are kept.
// Temporary files go to dir, if it exists.
func LastOfEachKey(ctx context.Context, dir string, ops func(put func(Op) error) error, visit func(Op) error) error {
	n := &netter{buffer: &buffer{}, dir: dir, maxRows: maxBatchRows}
	defer n.close()

	if err := ops(n.put); err != nil {
		return err
	}
	return n.drain(ctx, visit)
}
