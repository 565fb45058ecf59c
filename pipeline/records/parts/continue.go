package parts

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
)

// Continue advances c past every part number that c or other has reserved. It is idempotent, and
// never lowers the counter.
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

		// Append a reservation that covers no numbers, and only sets the next one. It is otherwise
		// a copy of the other counter's.
		empty := other.last
		empty.Next = max(other.last.Next, c.last.Next)
		empty.First = empty.Next
		data, err := json.Marshal(empty)
		if err != nil {
			return err
		}

		// If another process has written the next note first, read it and try again.
		err = c.Sinks[c.Sink].PutNote(ctx, c.name(*c.Note+1), append(data, '\n'))
		if !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
}
