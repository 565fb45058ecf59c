package sourcefiles

import (
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/pgp"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/stage"
)

// WhySkipped says why a source passes over a data file, and what to do about it.
func WhySkipped(name string) (why, remedy string) {
	_, isEncrypted := pgp.CutExtension(name)
	switch {
	case IsEntry(name):
		return "its name or directory starts with _", "Extract the archive, and rename or delete the file"
	case IsArchive(name):
		return "a directory source does not open archives",
			"To read it, add a path such as 'DIR/*.zip' to the source. To ignore it, move it away, or select the other files with a glob"
	case isEncrypted:
		return "it is encrypted", "To read such files, set source.pgp and select them with a glob. To ignore them, move them away, or select only the others"
	}
	return "its name or directory starts with _",
		"To read it, rename it or add its path to the source. To ignore it, move it away, or use a glob such as '[^_]*.csv'"
}

// RefuseSkipped returns the error for the data files that a source passes over.
func RefuseSkipped(names []string) error {
	subject := names[0]
	if len(names) > 1 {
		subject += fmt.Sprintf(" (and %d more)", len(names)-1)
	}

	why, remedy := WhySkipped(names[0])
	return stage.Refuse(cause.SkippedFiles.Mark(fmt.Errorf("the export would lack the rows of %s, because %s. %s", subject, why, remedy)))
}

// Encrypted returns the OpenPGP messages among others that may have rows of a format. Next to b.csv, which
// is listed, b.csv.pgp is its signature, or the original from which it was decrypted.
func Encrypted(others, listed []string, formatName string) (names []string) {
	for _, name := range others {
		plain, isMessage := pgp.CutExtension(name)
		extension := format.Extension(plain)
		mayHaveRows := extension == "" || textinput.FormatOf(extension) == formatName
		if isMessage && mayHaveRows && !slices.Contains(listed, plain) {
			names = append(names, name)
		}
	}
	return names
}

// OtherFiles returns the notice, if any, about the files of other formats in a source's directories.
func OtherFiles(names []string, formatName string) []message.Message {
	if len(names) == 0 {
		return nil
	}
	return []message.Message{message.Warnf("other_files", "skipped files without a %s extension (%d, such as %s); a glob selects the files explicitly",
		formatName, len(names), names[0])}
}
