package job

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// These extensions promise what a name alone never does to a file. Receivers often dictate names, so the
// job's author may take them for a setting, as .gz is.
var (
	encryptedExtensions = []string{"gpg", "pgp", "age"}
	// The others are ambiguous, or expose nothing: .asc also stands for plain ASCII.
	misleadingExtensions = []string{"asc", "enc", "aes", "p7m", "xz", "lzma", "lz4", "br", "z", "7z", "rar", "zip", "tar", "tgz"}
)

// checkExtension rejects a name that promises encryption, and warns about other misleading ones.
// compression: none confirms a name.
func (d *decoding) checkExtension(s *sink, out plan.Sink) {
	if d.env.Loose || d.env.Existing || s.values["compression"] == string(format.Uncompressed) {
		return
	}

	// checkImpliedFormat has checked a name that implies a single file, and one error is enough.
	_, isImplied := d.supplied(s.at("layout"))
	if isImplied && slices.ContainsFunc(d.problems, func(p Problem) bool { return p.Path == s.at("to") }) {
		return
	}

	setting, name := "to", strings.TrimPrefix(s.filled, storeOf(s.filled))
	if out.Named() {
		setting, name = "file_name", d.sampleName(out.Naming.File)
	}

	ext := format.Extension(s.plainName(name))
	encrypted := slices.Contains(encryptedExtensions, ext)
	mayBeArmored := s.name == copied || d.kindOf("x."+out.Ext) == copied

	isDirectory := !s.isFile() && !out.Named()
	switch {
	case isDirectory && encrypted && !d.isDirectory(plan.ExpandRun(d.absolute(s.filled), d.next)):
		s.problem(setting, "%s would be a directory of plain files, because a name does not turn encryption on. %s. If a directory is intended, add a trailing slash",
			s.written, s.adviseEncryption())
	case isDirectory:
	case encrypted && !mayBeArmored:
		s.refuseEncryptedName(setting, ext, s.confirmName())
	case encrypted || slices.Contains(misleadingExtensions, ext):
		d.warn(s.at(setting), "the extension .%s has no effect, so clinkctl neither encrypts nor compresses for it; to confirm the name, set compression: none (--output-compression none)", ext)
	}
}

// refuseEncryptedName reports a sink's file name that promises encryption. confirm names the settings
// that keep the name for plain data.
func (s *section) refuseEncryptedName(setting, ext string, confirm advice.Text) {
	s.problem(setting, "the extension .%s promises encryption, but a name does not turn it on. %s. To write unencrypted data under this name, set %s",
		ext, s.adviseEncryption(), confirm)
}

func (s *section) adviseEncryption() advice.Text {
	return advice.Textf("To encrypt with OpenPGP, set %s in a job file", advice.Key(s.at("pgp.encrypt_to")))
}

// confirmName returns the setting with which a sink confirms a misleading name.
func (s *section) confirmName() advice.Text {
	return advice.Textf("%s", advice.Value(s.at("compression"), string(format.Uncompressed)))
}
