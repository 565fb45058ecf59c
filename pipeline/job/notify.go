package job

import (
	"github.com/clinkctl/clinkctl/internal/webhook"
	"github.com/clinkctl/clinkctl/setting"
)

// notify only validates its section. The URLs are secrets, so they stay out of the plan, and the command
// line reads them from the settings, since it also reports a job that cannot be decoded.
func (d *decoding) notify(top *section) {
	value := top.value("notify", setting.Mapping)
	if _, isMapping := value.(map[string]any); value != nil && !isMapping { // sectionOf would quote it
		top.problem("notify", "must say when to call the URL; set notify.failure or notify.success")
		return
	}

	s := d.sectionOf("notify", value)
	for _, name := range []string{"failure", "success"} {
		if _, err := webhook.Parse(s.value(name, setting.Text, setting.List)); err != nil {
			s.problem(name, "%v", err)
		}
	}
	s.choice("body", "report", "text")
	s.close()
}
