package run

// protectMirrors tells the run's mirrors (tables that change capture keeps equal to their sources)
// which other mirrors the job has, so that no foreign key action changes those tables unnoticed.
func (ar *Active) protectMirrors() {
	if !ar.Plan.CapturesChanges() || ar.Plan.History == nil {
		return
	}

	identities := map[string]bool{}
	for _, record := range ar.Plan.History.Tables {
		if record.Position != nil {
			for _, identity := range record.Position.Sinks {
				identities[identity] = true
			}
		}

		// The position lists no sinks while its table is postponed (left out of the job's runs).
		if record.Postponed != nil && record.Written != nil {
			for identity := range record.Written.Mirrors {
				identities[identity] = true
			}
		}
	}

	for _, sink := range ar.Sinks {
		if sink.JointMirror != nil {
			sink.JointMirror.Protect(identities)
		}
	}
}
