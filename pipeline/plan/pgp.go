package plan

import (
	"slices"

	"github.com/clinkctl/clinkctl/internal/pgp"
)

// PlainName returns the name that shows the format and compression of one of the source's files.
func (s Source) PlainName(name string) string {
	if s.PGP != nil {
		name, _ = pgp.CutExtension(name)
	}
	return name
}

// Encrypts reports whether any sink gets OpenPGP messages.
func (p Plan) Encrypts() bool {
	return slices.ContainsFunc(p.Sinks, func(s Sink) bool { return s.PGP != nil })
}

// KeyReferences returns the variables and files that the plan's pgp settings name, in all its rules.
func (p Plan) KeyReferences() []string {
	all := p.Source.PGP.References()
	for _, s := range p.Sinks {
		all = append(all, s.PGP.References()...)
	}
	for _, rule := range p.Rules {
		all = append(all, Plan{}.WithRule(rule).KeyReferences()...)
	}
	return all
}

// Unencrypted lists the places where a run that encrypts or decrypts may put data in plain form.
func (p Plan) Unencrypted() (places []string) {
	if !p.Encrypts() && p.Source.PGP == nil {
		return nil
	}
	for _, s := range p.Sinks {
		switch {
		case s.Rejects:
			places = append(places, "rejected rows in "+s.To)
		case s.Records != nil && s.Records.Spools:
			places = append(places, "the spool files of "+s.To)
		case s.PGP == nil && p.Encrypts():
			places = append(places, "the destination "+s.To)
		}
	}
	if p.Encrypts() {
		places = append(places, "file names, partition values and manifests")
	}
	if p.Encrypts() && p.Incremental != nil && !p.Source.Traits().Files && !p.CapturesChanges() {
		places = append(places, "values of the cursor or bookmark, in manifests, commit records and the state")
	}
	return append(places, "local temporary files, if the input, its changes or its partitions need them")
}
