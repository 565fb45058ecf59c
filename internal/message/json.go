package message

import (
	"bytes"
	"encoding/json"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/shell"
)

// wire is a message in JSON. Its text includes the remedy, in the default spelling.
type wire struct {
	Code   Code     `json:"code"`
	Level  Level    `json:"level"`
	Tables []string `json:"tables,omitempty"`
	Text   string   `json:"text,omitempty"`
	Next   []string `json:"next,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (m Message) MarshalJSON() ([]byte, error) {
	return Marshal(wire{m.Code, m.Level, m.Tables, m.String(), m.Next.Values()})
}

// UnmarshalJSON implements json.Unmarshaler.
func (m *Message) UnmarshalJSON(data []byte) error {
	var w wire
	if err := json.Unmarshal(data, &w); err != nil {
		return err
	}

	*m = Message{Code: w.Code, Level: w.Level, Tables: w.Tables, Text: advice.Plain(w.Text), Next: shell.Each("%s", w.Next)}
	return nil
}

// Marshal is json.Marshal for a MarshalJSON method whose value has messages. It leaves <, > and & as they
// are, because the calling encoder can escape them, but cannot undo that.
func Marshal(v any) ([]byte, error) {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)

	err := encoder.Encode(v)
	return out.Bytes(), err
}
