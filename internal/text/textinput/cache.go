package textinput

import "sync"

// cacheBytes is the size, in memory and temporary files, above which a Cache drops its earlier texts.
const cacheBytes = 128 << 20

// Cache holds the text of converted files. The zero value is empty.
type Cache struct {
	mu    sync.Mutex
	texts map[string]Converted
	size  int64
}

// Get returns the text for a key, which must not be modified. If it is missing, Get calls convert,
// for one key at a time in order to bound memory.
func (c *Cache) Get(key string, convert func() (Converted, error)) (Converted, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if text, ok := c.texts[key]; ok {
		return text, nil
	}
	if c.texts == nil || c.size > cacheBytes {
		c.texts, c.size = map[string]Converted{}, 0
	}
	text, err := convert()
	if err == nil {
		c.texts[key] = text
		c.size += text.Text.Size()
	}
	return text, err
}

// Delete drops the text for a key.
func (c *Cache) Delete(key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.texts, key)
}
