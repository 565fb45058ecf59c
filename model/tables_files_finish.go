package main

// finish executes the next step of a committed run.
func (m tableFiles) finish(s *filesState, i int) Label {
	p := &s.procs[i]
	id := uint8(i)
	n := lowest(s.procs[i].decided)
	run := &s.runs[n]
	switch p.pc {
	case filesResume:
		p.pc = filesPublish
		if run.done || has(run.notes, rootSink) {
			p.pc, p.sinks = filesRetract, run.sinks()
		}
		run.done = run.done || !m.keeps(doneNoteLast)
		return say("P%d starts to finish run %d", id, n)
	case filesPublish:
		return m.publish(s, i)
	case filesManifest:
		sink := lowest(p.sinks)
		if !m.keeps(rootManifestLast) {
			sink = highest(p.sinks)
		}
		run.manifests |= 1 << sink
		if p.sinks &^= 1 << sink; p.sinks == 0 {
			p.pc = filesDoneNote
		}
		return say("P%d writes the manifest of run %d at sink %d", id, n, sink)
	case filesDoneNote:
		run.done = true
		p.pc = filesRetract
		p.sinks = run.sinks()
		return say("P%d writes the done note of run %d", id, n)
	case filesRetract:
		return m.retract(s, i)
	}
	return m.deleteSuperseded(s, i)
}

func (m tableFiles) publish(s *filesState, i int) Label {
	p := &s.procs[i]
	id := uint8(i)
	n := lowest(s.procs[i].decided)
	run := &s.runs[n]
	switch {
	case run.staged != 0:
		table := lowest(run.staged)
		run.staged &^= 1 << table
		run.visible |= 1 << table
		if !m.keeps(allPublishedFirst) {
			m.startDeleting(s, i, run.supersedes)
		}
		return say("P%d publishes table %d of run %d", id, table, n)
	case run.visible == run.tables:
		m.startDeleting(s, i, run.supersedes)
		return say("P%d has published run %d", id, n)
	case has(run.notes, rootSink):
		p.pc, p.sinks = filesRetract, run.sinks()
	default:
		p.pc = filesFailed
	}
	return say("P%d finds a file of run %d neither staged nor published", id, n)
}

// startDeleting turns to the first of the pending runs or, if there is none, to the manifests.
func (m tableFiles) startDeleting(s *filesState, i int, pending uint8) {
	p := &s.procs[i]
	p.pc = filesManifest
	p.pending = pending
	p.sinks = s.runs[lowest(p.decided)].sinks()
	if pending == 0 {
		return
	}
	old := s.runs[lowest(pending)].sinks()
	p.pc = filesForget
	p.sinks &= old
	if !m.keeps(absentTablesKept) {
		p.sinks = old
	}
}

func (m tableFiles) deleteSuperseded(s *filesState, i int) Label {
	p := &s.procs[i]
	id := uint8(i)
	n := lowest(s.procs[i].pending)
	old, sink := &s.runs[n], highest(p.sinks)
	if !m.keeps(rootForgottenFirst) {
		sink = lowest(p.sinks)
	}
	switch p.pc {
	case filesForget:
		p.pc = filesDeleteManifest
		if sink == rootSink || m.keeps(memberNotes) {
			old.notes |= 1 << sink
		}
		return say("P%d starts to forget run %d at sink %d", id, n, sink)
	case filesDeleteManifest:
		old.manifests &^= 1 << sink
		p.pc = filesDeleteFile
		return say("P%d deletes the manifest of run %d at sink %d", id, n, sink)
	}
	old.visible &^= 1 << sink
	p.pc = filesForget
	p.sinks &^= 1 << sink
	if p.sinks == 0 {
		m.startDeleting(s, i, p.pending&^(1<<n))
	}
	return say("P%d deletes the files of run %d at sink %d", id, n, sink)
}

// retract deletes the run's manifest at the next sink if the run is forgotten there. If the root
// has no note, then neither has any member.
func (m tableFiles) retract(s *filesState, i int) Label {
	p, n := &s.procs[i], lowest(s.procs[i].decided)
	run, sink := &s.runs[n], highest(p.sinks)
	if has(run.notes, sink) || has(run.notes, rootSink) && !m.keeps(retractedPerMember) {
		run.manifests &^= 1 << sink
	}
	p.sinks &^= 1 << sink
	switch {
	case p.sinks != 0 && has(run.notes, rootSink):
	case !run.ended():
		*p = filesProcess{pc: filesIncomplete}
	case p.own:
		*p = filesProcess{pc: filesDone}
	default:
		*p = filesProcess{}
	}
	return say("P%d looks for the forgotten note of run %d at sink %d", uint8(i), n, sink)
}
