package sqlparse

import (
	"sync"

	"github.com/alecthomas/participle/v2/lexer"
)

// memo parses a filter or select list and keeps the latest result, because a job compiles the same
// text for each validation step and each worker. Callers must not modify the result.
type memo[G any] struct {
	rule func([]lexer.Token) (*G, *Error)

	mu     sync.Mutex
	text   string
	parsed *G
}

func (m *memo[G]) parse(text string) (*G, *Error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.parsed != nil && m.text == text {
		return m.parsed, nil
	}
	tokens, err := lex(text)
	if err != nil {
		return nil, err
	}
	parsed, err := m.rule(tokens)
	if err != nil {
		return nil, withHint(err, tokens, expressionHint)
	}
	m.text, m.parsed = text, parsed
	return parsed, nil
}
