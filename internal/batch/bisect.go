package batch

import (
	"context"
	"slices"
	"sync"
)

// Bisect returns a Sender for a function whose requests succeed or fail together, as those of one SQL
// statement do. If isPartial says that an error may concern only some of them, it sends each half
// again, both at once, until that error has found its request. A failed send must have had no effect.
func Bisect[Request, Answer any](send func(context.Context, []Request) ([]Answer, error), isPartial func(error) bool) Sender[Request, Answer] {
	var sender Sender[Request, Answer]
	sender = func(ctx context.Context, requests []Request) []Result[Answer] {
		answers, err := send(ctx, requests)
		if err != nil && len(requests) > 1 && isPartial(err) {
			return InHalves(ctx, requests, sender)
		}

		results := Failed[Answer](len(requests), err)
		if err == nil {
			for i, answer := range answers {
				results[i].Value = answer
			}
		}
		return results
	}
	return sender
}

// InHalves sends requests as two concurrent batches.
func InHalves[Request, Answer any](ctx context.Context, requests []Request, send Sender[Request, Answer]) []Result[Answer] {
	middle := len(requests) / 2
	var results [2][]Result[Answer]
	var sends sync.WaitGroup
	for i, half := range [2][]Request{requests[:middle], requests[middle:]} {
		if len(half) > 0 {
			sends.Go(func() { results[i] = send(ctx, half) })
		}
	}

	sends.Wait()
	return slices.Concat(results[0], results[1])
}
