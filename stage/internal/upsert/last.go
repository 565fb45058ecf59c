package upsert

import "context"

// LastOfEachKey visits the last operation of each key among those that ops puts, in any order and in
// bounded memory. Only Delete, Key and Values are kept. Temporary files go to dir, if it exists.
func LastOfEachKey(ctx context.Context, dir string, ops func(put func(Op) error) error, visit func(Op) error) error {
	n := &netter{buffer: &buffer{}, dir: dir, maxRows: maxBatchRows}
	defer n.close()
	if err := ops(n.put); err != nil {
		return err
	}
	return n.drain(ctx, visit)
}
