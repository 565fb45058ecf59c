package main

type copyRule uint16

const (
	omittedReread copyRule = 1 << iota
	rewriteRestarts
	lostStepFenced
	mirrorSwept
	advancesAtSnapshot
	measuredAfterSweep
	progressRetracted
	uniqueNeverAhead
	loadersFenced
)

func copyMutations() []Mutation {
	first := func(rule copyRule) Size { return copyModel{writes: 2, losses: 1, without: rule}.size() }
	repeated := func(rule copyRule) Size { return copyModel{stale: true, writes: 1, without: rule}.size() }

	return []Mutation{
		violates(CopyInexact, first(omittedReread), "A row whose update omits a value is read again"),
		violates(CopyInexact, first(rewriteRestarts), "A rewrite restarts the page range"),
		violates(CopyInexact, first(lostStepFenced), "A lost step is fenced before it is retracted"),
		violates(CopyInexact, first(loadersFenced), "A fence also stops the step's loaders"),
		violates(CopyInexact, repeated(mirrorSwept), "A mirror with rows is swept"),
		violates(CopyInexact, first(advancesAtSnapshot), "A copy advances only in a window that reaches its snapshot"),
		violates(CopyInexact, repeated(measuredAfterSweep), "The page range is measured after the sweep"),
		violates(CopyInexact, first(progressRetracted), "A retraction also takes back the copy's progress"),
		violates(CopyCollides, copyModel{unique: true, writes: 3, without: uniqueNeverAhead}.size(),
			"With a unique index, a window that reads a row again must reach its snapshot"),
	}
}
