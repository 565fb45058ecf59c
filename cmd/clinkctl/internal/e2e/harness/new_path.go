package harness

// ExerciseNewPath changes the path of a keyed and of an incremental job, and carries their records over.
func (s SplitStore) ExerciseNewPath() {
	call := func(args ...string) Result {
		s.T.Helper()
		s.LoseState()
		return s.Exec(0, args...)
	}
	keyed := func(to string) string { return s.Job("keyed", "in-{key}.csv", to) }
	incremental := func(to string) string { return s.Job("incremental", "in-*.csv", to, "incremental: files") }
	s.Deliver(1)
	call("run", keyed("/a/dt={key}/"), "--key", "1")
	call("run", incremental("/b/"))
	s.Deliver(2)

	warned := call("run", keyed("/c/{key}/"), "--key", "2").Says("/a/dt={key}, but")
	call(s.Suggested(warned)...)
	call("run", keyed("/c/{key}/"), "--keys", "1,2").Prints("2 already committed")
	s.Has("c/", "2")

	warned = call("plan", incremental("/d/")).Says("it starts over")
	call(s.Suggested(warned)...)
	call("run", incremental("/d/"))
	s.Has("d/", "2")

	call("run", incremental("/e/")).Says("it starts over")
	s.Has("e/", "1 2")
}
