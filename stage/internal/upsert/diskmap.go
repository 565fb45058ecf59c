package upsert

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/maphash"
	"io"
	"os"

	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/internal/spill"
)

// diskMap maps keys to numbers in bounded memory. It tells keys apart by a 128-bit hash, and keeps the
// entries that do not fit in a temporary file. An absent key has the value 0.
type diskMap struct {
	dir    string
	limit  int // the most entries that are kept in memory
	seeds  [2]maphash.Seed
	memory map[keyHash]int64
	err    error // the first failure, after which values are arbitrary

	file        *os.File // an open-addressing table of hashes and values
	slots, used int64    // the file's capacity, and the number of its occupied slots
}

type keyHash [16]byte

// slotBytes is the size of an entry in the file: a hash and a 64-bit value.
const slotBytes = int64(len(keyHash{}) + 8)

func (s *Sink) newDiskMap() *diskMap { return newDiskMap(s.cfg.Place.Spool) }

func newDiskMap(dir string) *diskMap {
	return &diskMap{
		dir:    dir,
		limit:  maxBatchRows,
		seeds:  [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()},
		memory: map[keyHash]int64{},
	}
}

// numberKey returns a diskMap key for the item with the number n. property distinguishes several
// values of the same item in one map.
func numberKey(property byte, n int64) []byte {
	return binary.AppendVarint(append(make([]byte, 0, 1+binary.MaxVarintLen64), property), n)
}

// hash returns the hash of a key. It is never zero, because zero marks an empty slot in the file.
func (m *diskMap) hash(key []byte) (h keyHash) {
	binary.LittleEndian.PutUint64(h[:], maphash.Bytes(m.seeds[0], key))
	binary.LittleEndian.PutUint64(h[8:], maphash.Bytes(m.seeds[1], key)|1)
	return h
}

// get returns the value of a key, or 0. A failure is recorded in m.err.
func (m *diskMap) get(key []byte) int64 {
	h := m.hash(key)
	value, found := m.memory[h]
	if !found && m.file != nil {
		_, value, _ = m.find(h)
	}
	return value
}

// set stores the value of a key. A failure is recorded in m.err.
func (m *diskMap) set(key []byte, value int64) {
	h := m.hash(key)
	_, inMemory := m.memory[h]

	// Once the file exists, memory takes no new keys, because the file may have them already.
	fitsInMemory := m.file == nil && len(m.memory) < m.limit
	switch {
	case inMemory && value == 0:
		delete(m.memory, h)
	case inMemory || fitsInMemory:
		m.memory[h] = value
	default:
		if 2*m.used >= m.slots {
			m.grow()
		}
		m.store(h, value)
	}
}

// find returns the file's slot that has a hash, with its value, or else the empty slot where the
// hash belongs. It probes linearly, and set keeps the file at most half full.
func (m *diskMap) find(h keyHash) (slot, value int64, found bool) {
	var entry [slotBytes]byte
	for slot = int64(binary.LittleEndian.Uint64(h[:]) >> 1); m.err == nil; slot++ {
		slot %= m.slots
		_, m.err = m.file.ReadAt(entry[:], slot*slotBytes)
		if stored := keyHash(entry[:]); stored == h || stored == (keyHash{}) {
			return slot, int64(binary.LittleEndian.Uint64(entry[len(h):])), stored == h
		}
	}
	return 0, 0, false
}

// store writes an entry to the file, which must have room for it.
func (m *diskMap) store(h keyHash, value int64) {
	slot, _, found := m.find(h)
	if !found {
		m.used++
	}
	if m.err == nil {
		_, m.err = m.file.WriteAt(binary.LittleEndian.AppendUint64(h[:], uint64(value)), slot*slotBytes)
	}
}

// grow creates the file, or replaces it with one that has eight times as many slots.
func (m *diskMap) grow() {
	file, err := temporaryFile(m.dir)
	m.err = cmp.Or(m.err, err)
	if err != nil {
		return
	}

	old, slots := m.file, m.slots
	defer spill.Close(old)
	m.file = file
	m.slots = 8 * max(slots, int64(m.limit))
	m.used = 0
	m.err = cmp.Or(m.err, file.Truncate(m.slots*slotBytes))

	// Copy the old entries, except those with the value 0, which is the same as being absent.
	var entry [slotBytes]byte
	for in := bufio.NewReader(old); slots > 0 && m.err == nil; slots-- {
		_, m.err = io.ReadFull(in, entry[:])
		if value := int64(binary.LittleEndian.Uint64(entry[len(keyHash{}):])); value != 0 {
			m.store(keyHash(entry[:]), value)
		}
	}
}

// close discards the temporary file. m may be nil.
func (m *diskMap) close() {
	if m != nil {
		spill.Close(m.file)
	}
}

// temporaryFile creates a file in dir, if that is a usable local directory, and otherwise in the
// system's temporary directory.
func temporaryFile(dir string) (*os.File, error) {
	if location.Server(dir) == "" {
		if f, err := spill.Create(dir, "keys-*.tmp"); err == nil {
			return f, nil
		}
	}

	f, err := spill.Create("", "clinkctl-keys-*.tmp")
	if err != nil {
		return nil, spill.Advise(fmt.Errorf("create a temporary file: %w", err))
	}
	return f, nil
}
