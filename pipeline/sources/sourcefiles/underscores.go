package sourcefiles

import (
	"github.com/clinkctl/clinkctl/internal/message"
)

// UnderscoreWarnings returns the warning, if any, about data files that were skipped because their
// name or directory starts with "_".
func UnderscoreWarnings(skipped []string) []message.Message {
	if len(skipped) == 0 {
		return nil
	}
	fix := "rename them or add their paths to the source"
	if IsEntry(skipped[0]) {
		fix = "extract and rename them"
	}
	return []message.Message{message.Warnf("skipped_files", "skipped data files whose name or directory starts with _ (%d, such as %s); to export them, %s",
		len(skipped), skipped[0], fix)}
}
