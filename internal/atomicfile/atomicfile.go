// Package atomicfile replaces the files that monitoring reads, so that it never sees part of one.
package atomicfile

import (
	"errors"
	"os"
	"path/filepath"
)

// Write replaces the file name with one that holds text and that everyone can read. It does not sync.
func Write(name, text string) error {
	f, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".*.new")
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	err = errors.Join(err, f.Chmod(0o644), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}
