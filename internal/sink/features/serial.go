package features

// Serial returns a copy of a sink that gets one request at a time, so its files are published in order.
func (s *Sink) Serial() *Sink {
	c := *s
	c.serial = true
	c.widest = nil
	c.Batcher = nil
	return &c
}
