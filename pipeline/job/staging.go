package job

import "github.com/clinkctl/clinkctl/internal/names/template"

// fileStaging is staging for a sink of files, which has temporary files but no spool.
func (d *decoding) fileStaging(s *section) string {
	dir := d.staging(s)
	if scheme.MatchString(dir) {
		s.problem("staging", "must be a local directory, because a destination of files uses it only for temporary files")
	}
	return dir
}

// staging decodes the location of a sink's spool: a local directory or one in a file backend.
func (d *decoding) staging(s *section) string {
	at, location := s.at("staging"), s.text("staging", "")
	if location == "" || !d.wellFormed(at, location) {
		return ""
	}
	d.warnUnexpanded(at, location, template.InName)

	m := scheme.FindStringSubmatch(location)
	if m == nil {
		return d.localFolder(at, location)
	}

	for _, b := range d.env.Backends {
		if b.Scheme == m[1] && b.Store != nil && b.Expand != nil {
			place, err := b.Expand(location, nil, 0)
			if err != nil {
				d.problem(at, "%v", err)
			}
			return place.To
		}
	}
	d.problem(at, "must be a local directory or one in an object store or HDFS, got a %s:// URL", m[1])
	return ""
}
