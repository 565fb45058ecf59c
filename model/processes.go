package main

// CannotFinish is reported for a state from which some process, running alone, never finishes.
const CannotFinish = "a process that runs alone cannot finish"

// soloSteps exceeds the longest uninterrupted execution of a system that has no soloLimit method.
const soloSteps = 64

// system is a set of deterministic processes that starts in the zero state. All nondeterminism
// comes from scheduling and faults.
type system[S comparable] interface {
	processes() int
	step(s *S, i int) Label // executes the next atomic step of unfinished process i
	finished(s *S, i int) bool
	faults(s S, add func(S, Label))
	inBounds(s *S) bool
	violations(s *S) []string
	Show(s S) string
	String() string
}

// interleaving is the Model of all schedules of a system.
type interleaving[S comparable] struct{ system[S] }

func (interleaving[S]) Init() (s S) { return s }

// Out is always true because Broken checks a stronger property, obstruction freedom.
func (interleaving[S]) Out(S) bool { return true }

func (m interleaving[S]) Next(s S, edges []Edge[S]) []Edge[S] {
	var next S
	for i := range m.processes() {
		if next = s; m.finished(&next, i) {
			continue
		}
		label := m.step(&next, i)
		if m.inBounds(&next) {
			edges = append(edges, Edge[S]{To: next, Label: label})
		}
	}
	m.faults(s, func(to S, label Label) {
		if next = to; m.inBounds(&next) {
			edges = append(edges, Edge[S]{To: next, Label: label, Fault: true})
		}
	})
	return edges
}

// Broken checks the invariants, then runs each process alone. That execution ignores the bounds, so
// an exhausted budget counts neither as success nor as failure.
func (m interleaving[S]) Broken(s S) []string {
	solo := s
	if broken := m.violations(&solo); len(broken) > 0 {
		return broken
	}
	limit := soloSteps
	if long, ok := m.system.(interface{ soloLimit() int }); ok {
		limit = long.soloLimit()
	}
	for i := range m.processes() {
		solo = s
		for steps := 0; !m.finished(&solo, i); steps++ {
			if steps == limit {
				return []string{CannotFinish}
			}
			m.step(&solo, i)
		}
	}
	return nil
}

func systemSize[S comparable](name string, sys system[S]) Size {
	return Size{name, sys.String(), func(b Bounds) Result { return Explore[S](interleaving[S]{sys}, b) }}
}

// appendIf appends an invariant's name if it is violated.
func appendIf(names []string, violated bool, name string) []string {
	if violated {
		return append(names, name)
	}
	return names
}
