package job

const (
	defaultsKey   = "defaults"
	onExistingKey = "on_existing"
	reportKey     = "report"
)

// withDefaults returns the settings with those that defaults: 2 stands for, and records them.
func (d *decoding) withDefaults(settings map[string]any) map[string]any {
	return settings
}

// decodeDefaults reads the settings that only choose defaults or the command's output.
func decodeDefaults(top *section, job *Job) {
	top.whole(defaultsKey, 1, 1, 2)
	job.Brief = top.choice(reportKey, "full", "brief") == "brief"
}
