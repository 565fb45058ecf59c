package run

// protectMirrors tells the run's mirrors which other tables the job keeps equal to their sources, so that
// no foreign key changes those unnoticed.
func (ar *Active) protectMirrors() {
	if !ar.Plan.CapturesChanges() || ar.Plan.History == nil {
		return
	}

	identities := map[string]bool{}
	for _, record := range ar.Plan.History.Tables {
		if record.Position != nil { // it has no sinks while the table is left out
			for _, identity := range record.Position.Sinks {
				identities[identity] = true
			}
		}
		if record.Postponed != nil && record.Written != nil {
			for identity := range record.Written.Mirrors {
				identities[identity] = true
			}
		}
	}

	for _, sink := range ar.Sinks {
		if sink.Mirror != nil {
			sink.Mirror.Protect(identities)
		}
	}
}
