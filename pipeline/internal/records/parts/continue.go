package parts

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
)

// Continue makes the counter continue after every number that it or another one has reserved. It is
// idempotent, and never lowers the counter.
func (c *Counter) Continue(ctx context.Context, other *Counter) error {
	if err := other.Read(ctx); err != nil {
		return err
	}
	for {
		if err := c.Read(ctx); err != nil {
			return err
		}
		if c.last.First >= other.last.Next {
			return nil
		}
		empty := other.last // released versions need a run and an owner
		empty.Next = max(other.last.Next, c.last.Next)
		empty.First = empty.Next
		data, err := json.Marshal(empty)
		if err != nil {
			return err
		}
		err = c.Sinks[c.Sink].PutNote(ctx, c.name(*c.Note+1), append(data, '\n'))
		if !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
}
