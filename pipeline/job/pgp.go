package job

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/secret"
	"github.com/clinkctl/clinkctl/internal/pgp"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// sourcePGP reads source.pgp. The source's path and connector are known.
func (d *decoding) sourcePGP(parent *section, src plan.Source, database bool) *pgp.Settings {
	s := parent.section("pgp")
	keys := pgp.Settings{DecryptWith: s.keyReferences("decrypt_with"), SignedBy: s.keyReferences("signed_by")}
	settings := s.pgpSettings(keys, "decrypt_with")
	if settings != nil && (database || !src.Traits().Files) {
		parent.problem("pgp", "applies only to a source of files; remove it, or save the input to a file first")
		return nil
	}
	return settings
}

// readPGP reads the pgp section of a sink. A name with the extension of a message is then a single
// file, whose format comes from the extension before it.
func (d *decoding) readPGP(k *sink) {
	s := k.section.section("pgp")
	keys := pgp.Settings{EncryptTo: s.keyReferences("encrypt_to"), SignWith: s.keyReferences("sign_with"), DecryptWith: s.keyReferences("decrypt_with")}
	k.pgp = s.pgpSettings(keys, "encrypt_to")

	if plain := k.plainName(k.filled); plain != k.filled && !d.isDirectory(plan.ExpandRun(d.absolute(k.filled), d.next)) {
		k.kind = d.fileKind(plain)
		if k.kind == "" && k.values["layout"] != layoutFile {
			d.declareFile(k)
		}
	}
}

// plainName returns the name that shows the format and compression of one of the sink's files.
func (s *sink) plainName(name string) string { return plan.Source{PGP: s.pgp}.PlainName(name) }

// pgpSettings completes the keys of a pgp section with its other settings. It returns nil without a section.
func (s *section) pgpSettings(settings pgp.Settings, required string) *pgp.Settings {
	if v := s.value("key_passphrase", oneOrMore...); v != nil {
		settings.Passphrases, _ = decode.Strings(v)
		isLiteral := func(given string) bool { return secret.CheckReference(given) != nil }
		if len(settings.Passphrases) == 0 || slices.ContainsFunc(settings.Passphrases, isLiteral) {
			s.problem("key_passphrase", "%v", secret.CheckReference(""))
		} else if s.values["sign_with"] == nil && s.values["decrypt_with"] == nil {
			s.problem("key_passphrase", "has no effect without a private key; remove it")
		}
	}

	settings.Legacy = s.truth("legacy_algorithms")
	s.close()

	if !s.given {
		return nil
	}
	if s.values[required] == nil && !s.broken {
		s.problem(required, "is missing; set it to the path of a key file, or to env:NAME")
	}
	return &settings
}

// keyReferences reads one or more paths or references, and returns them as env:NAME or file:/path.
func (s *section) keyReferences(name string) []string {
	v := s.value(name, oneOrMore...)
	if v == nil {
		return nil
	}

	all, err := decode.Strings(v)
	if err != nil || len(all) == 0 || slices.Contains(all, "") {
		s.problem(name, "must be the path of a key file or env:NAME, or a list of them")
		return nil
	}

	for i, given := range all {
		if secret.CheckPath(given) != nil {
			s.problem(name, "looks like the key itself, which would be journaled; give the path of its file, or env:NAME without a $")
			return nil
		}
		if secret.CheckReference(given) != nil {
			all[i] = "file:" + s.d.absolute(given)
		}
	}
	return all
}

// offerDecryption reports a problem, and returns true, if one of names is that of an encrypted file.
func (s *section) offerDecryption(src plan.Source, names []string) bool {
	i := slices.IndexFunc(names, func(name string) bool {
		plain, encrypted := pgp.CutExtension(name)
		mayBeText := strings.HasSuffix(strings.ToLower(name), ".asc") && s.d.kindOf(plain) == ""
		return encrypted && !mayBeText
	})
	if i < 0 || src.PGP != nil {
		return false
	}

	s.problem("path", "%s is named like an OpenPGP message; to read it, %s with your private key", names[i], advice.Value("source.pgp.decrypt_with", "KEY_FILE").Set())
	return true
}
