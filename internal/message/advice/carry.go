package advice

// The public API passes messages as strings. This file carries their texts beside them.

// Carrier is embedded, under an unexported alias, in a public struct that has a message. It adds no
// exported name to the struct and nothing to its JSON.
type Carrier struct {
	text    *Text
	summary string
	value   any // a pointer, so that the struct stays comparable
}

func (c *Carrier) carrier() *Carrier { return c }

// Holder is a pointer to a struct that embeds Carrier.
type Holder interface{ carrier() *Carrier }

// Attach keeps a text in h, and returns the string for h's field.
func Attach(h Holder, text Text) string {
	h.carrier().text = &text
	return text.plain
}

// Copy gives to what from carries.
func Copy(to, from Holder) { *to.carrier() = *from.carrier() }

// textOf returns the attached text, or an empty one.
func textOf(h Holder) Text {
	if text := h.carrier().text; text != nil {
		return *text
	}
	return Text{}
}

// Of returns the text of one of h's fields: the attached one, unless the field has been changed since.
func Of(h Holder, field string) Text {
	if text := textOf(h); text.plain == field {
		return text
	}
	return Plain(field)
}

// Summarize marks h's message as one that may quote a row, and says what to store in its place.
func Summarize(h Holder, summary string) { h.carrier().summary = summary }

// SummaryOf returns what Summarize was given, or "".
func SummaryOf(h Holder) string { return h.carrier().summary }

// Keep stores the value that a text in h belongs to. It must be a pointer.
func Keep(h Holder, value any) { h.carrier().value = value }

// Kept returns what Keep was given, or nil.
func Kept(h Holder) any { return h.carrier().value }
